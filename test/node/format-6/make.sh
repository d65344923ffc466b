#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout of commit c1ec5471, which
# writes format 6:
#   test/node/format-6/make.sh CHECKOUT
source "$(dirname "$0")/../stored-directory.sh"

until_partitions() { until [ "$(run KAHUNA.CLUSTER PARTITIONS | grep -cx first-slot)" = "$1" ]; do :; done; }

# Each type, small and large, under names that end with the argument.
fill() {
  for i in $(seq 100); do run SET "key$i$1" "$i" > /dev/null; done
  run SETRANGE "long$1" 39999 end
  for count in 3 300; do
    run HSET "hash$count$1" $(seq $((2 * count)))
    run RPUSH "list$count$1" $(seq $count)
    run SADD "set$count$1" $(seq -f m%g $count)
    run ZADD "zset$count$1" $(seq $((2 * count)))
  done
  run XADD "stream$1" 1-1 field value
  run XGROUP CREATE "stream$1" group 0
  run XREADGROUP GROUP group reader STREAMS "stream$1" '>'
  run KAHUNA.LOCK ACQUIRE "lock$1" worker-1 PX 86400000
  run KAHUNA.SEQ CREATE "ids$1"
  run KAHUNA.SEQ NEXT "ids$1"
}

start
run MSET flushed1 v flushed2 v flushed3 v flushed4 v
run FLUSHALL
fill a
run KAHUNA.CLUSTER SPLIT 2
until_partitions 3
run KAHUNA.CLUSTER MERGE 1 2
until_partitions 2
run SHUTDOWN || true
wait $server

start
until [ "$(run GET key1a)" = 1 ]; do :; done
rm -rf "$here/backups"
# The archive begins with a backup, which has the first half of the keys. Its segments have the second half.
node "$checkout/dist/bin/kahuna-cli.js" -p $port backup archive "$here/backups" --interval 1s &
archiver=$!
segment_count() { find "$here/backups" -name '*.last' 2> /dev/null | wc -l; }
until [ "$(segment_count)" -gt 0 ]; do :; done
fill b
run DEL key1a
count=$(segment_count)
until [ "$(segment_count)" -gt $((count + 1)) ]; do run SET tick 1 > /dev/null; sleep 0.3; done
kill $archiver
wait $archiver || true
finish

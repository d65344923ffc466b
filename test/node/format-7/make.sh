#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout of commit 64b5a4e0, which
# is release 0.3.0:
#   test/node/format-7/make.sh CHECKOUT
# The format is released, so the stored files must not be written again.
source "$(dirname "$0")/../stored-directory.sh"

# With these limits, little data is enough for the runs of indexes and for stored orders.
export KAHUNA_DATA_WRITE_BUFFER_SIZE=1mb KAHUNA_ZSET_MAX_LISTPACK_ENTRIES=1 KAHUNA_STREAM_NODE_MAX_ENTRIES=2

# While versions are retained, RENAME would copy the values.
retention=0
start
until [ "$(run DBSIZE)" = 0 ]; do :; done
run MSET flushed1 v flushed2 v flushed3 v flushed4 v
run FLUSHALL
fill a
run EVAL "for i = 1, 2000 do redis.call('SET', '{b}indexed' .. i, i, 'EX', 86400) end" 1 '{b}'
run DEL '{b}indexed2000'
run ZADD '{b}ranked' $(seq 2000)
run ZRANK '{b}ranked' 2000
for i in $(seq 100); do run XADD '{b}pending' "$i-0" field value > /dev/null; done
run XGROUP CREATE '{b}pending' group 0
run XREADGROUP GROUP group first COUNT 90 STREAMS '{b}pending' '>' > /dev/null
run XREADGROUP GROUP group second STREAMS '{b}pending' '>' > /dev/null
run XPENDING '{b}pending' group
run SETRANGE '{b}paged' 299999 end
run KAHUNA.SEMAPHORE ACQUIRE pool first PX 86400000 LIMIT 3 PERMITS 2
for reader in first second; do run KAHUNA.LOCK ACQUIRE report $reader PX 86400000 SHARED; done
run KAHUNA.THROTTLE calls 0 1 86400
run KAHUNA.SEQ CREATE updated
run KAHUNA.SEQ UPDATE updated INCREMENT 5 AFTER 100
run XADD produced IDMP producer message '*' field value
run XCFGSET produced IDMP-DURATION 86400
run XADD produced IDMP producer repeated '*' field value
run KAHUNA.ONCE request PX 86400000 INCR once
# The orders are stored and the indexes are sorted in the background.
sleep 3
# Both hash tags are in the first partition.
for name in ranked pending paged; do run RENAME "{b}$name" "{f}$name"; done
run SHUTDOWN || true
wait $server

retention=365d
start
until [ "$(run GET key1a)" = 1 ]; do :; done
fill_and_archive
date +%s%3N > "$here/made-at-ms"
finish

# For the scripts `format-*/make.sh`, which a released build fills with data: starts its server, sends commands to it, and
# packs the directory for stored-directory.ts. The first argument is a built checkout. `retention`: for how long older versions
# are kept.
set -euo pipefail
checkout=$(cd "$1" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
directory=$(mktemp -d)
port=${PORT:-21900}
retention=365d

start() {
  node "$checkout/dist/bin/kahuna-server.js" --port $port --dir "$directory" --partitions 2 --version-retention $retention \
    > /dev/null &
  server=$!
  until [ "$(redis-cli -p $port ping 2> /dev/null)" = PONG ]; do kill -0 $server; done
}

run() { redis-cli -p $port "$@"; }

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

# Follows `fill a`.
fill_and_archive() {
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
}

# Ends the server at once, so that a part of the data is only in the log.
finish() {
  echo "made at $(date +%s%3N)"
  kill -9 $server
  wait $server || true
  rm -f "$here"/*.br
  local quality='{ params: { [zlib.constants.BROTLI_PARAM_QUALITY]: 6 } }'
  cd "$directory"
  for file in data/*.ldb data/*.log data/CURRENT data/MANIFEST-* log/* $(ls | grep -xE 'members|version|settings-record'); do
    node -e "process.stdout.write(zlib.brotliCompressSync(fs.readFileSync('$file'), $quality))" > "$here/${file/\//-}.br"
  done
  rm -r "$directory"
}

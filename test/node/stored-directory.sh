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
  until [ "$(redis-cli -p $port ping 2> /dev/null)" = PONG ]; do :; done
}

run() { redis-cli -p $port "$@"; }

# Ends the server at once, so that a part of the data is only in the log.
finish() {
  echo "made at $(date +%s%3N)"
  kill -9 $server
  wait $server || true
  cd "$directory"
  for file in data/*.ldb data/*.log data/CURRENT data/MANIFEST-* log/* $(ls | grep -x members); do
    node -e "process.stdout.write(zlib.brotliCompressSync(fs.readFileSync('$file')))" > "$here/${file/\//-}.br"
  done
  rm -r "$directory"
}

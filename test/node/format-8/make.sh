#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout of commit c464ee4d, which
# is release 0.4.0:
#   test/node/format-8/make.sh CHECKOUT
# The format is released, so the stored files must not be written again.
source "$(dirname "$0")/../stored-directory.sh"

export KAHUNA_MERGE_SIZE=5
start
until [ "$(run DBSIZE)" = 0 ]; do :; done
run MSET flushed1 v flushed2 v flushed3 v flushed4 v
run FLUSHALL
# The floor of a deleted record, holders in pages, and the lock of a library.
for _ in 1 2 3; do run KAHUNA.LOCK ACQUIRE collected me PX 9000 && run KAHUNA.LOCK RELEASE collected me; done
run CONFIG SET lock-max-records 0
while [ "$(run KAHUNA.FENCE collected 3)" = OK ]; do run SET tick 1; done
run CONFIG SET lock-max-records 100000
for i in $(seq 40); do run KAHUNA.SEMAPHORE ACQUIRE pool "worker-$i" PX 86400000 LIMIT 50 > /dev/null; done
run EVAL "if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('HINCRBY', KEYS[1], ARGV[1], 1)
  redis.call('PEXPIRE', KEYS[1], 86400000) end" 1 library owner-1
fill a
run CONFIG SET version-retention 30d sentinel-master-name stored
# From here on the users hold the password, which is none.
run CONFIG SET requirepass ''
# A restart writes a table of LevelDB.
run SHUTDOWN || true
wait $server
start
until [ "$(run GET key1a)" = 1 ]; do :; done
fill_and_archive
date +%s%3N > "$here/made-at-ms"
finish

#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout:
#   test/node/format-9/make.sh CHECKOUT
# The format is not released yet, so run this again whenever it changes.
source "$(dirname "$0")/../stored-directory.sh"

start
until [ "$(run DBSIZE)" = 0 ]; do :; done
# Keys that store tokens, and a KAHUNA.LOCK whose token is not the highest of its name.
run CONFIG SET lock-keys 'job:*'
run SET job:string ann PX 86400000
run SADD job:set ann bob
run KAHUNA.LOCK ACQUIRE job:both ann PX 86400000
run SET job:both bob
for lock in 'job:string ann' 'job:set ann' 'job:set bob' 'job:both ann'; do
  run HSET tokens "$lock" "$(run KAHUNA.LOCK TOKEN "${lock% *}" OWNER "${lock#* }")"
done
# The record of an idempotency id, and a version that changes only an expiry.
run KAHUNA.SEQ CREATE numbers
run KAHUNA.SEQ NEXT numbers IDEMPOTENCY first PX 86400000
run SET registered-at "$(run KAHUNA.SET service up)"
run EXPIRE service 86400
fill a
fill_and_archive
# A restart writes a table of LevelDB.
run SHUTDOWN || true
wait $server
start
until [ "$(run SET tick 1)" = OK ]; do :; done
date +%s%3N > "$here/made-at-ms"
finish

#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout:
#   test/node/format-8/make.sh CHECKOUT
# The format is not released yet, so run this again whenever it changes.
source "$(dirname "$0")/../stored-directory.sh"

export KAHUNA_MERGE_SIZE=5
start
until [ "$(run DBSIZE)" = 0 ]; do :; done
run MSET flushed1 v flushed2 v flushed3 v flushed4 v
run FLUSHALL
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

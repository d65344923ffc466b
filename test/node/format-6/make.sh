#!/usr/bin/env bash
# Makes the data directory, the backup and the archive of this folder with a built checkout of commit c1ec5471, which
# writes format 6:
#   test/node/format-6/make.sh CHECKOUT
source "$(dirname "$0")/../stored-directory.sh"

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
fill_and_archive
finish

#!/usr/bin/env bash
# Makes the data directory of this folder with a built checkout of commit db072681, which writes format 5:
#   test/node/format-5/make.sh CHECKOUT
source "$(dirname "$0")/../stored-directory.sh"

start
run MSET flushed1 v flushed2 v flushed3 v flushed4 v
run FLUSHALL
for i in $(seq 100); do run SET "key$i" "$i" > /dev/null; done
run KAHUNA.LOCK ACQUIRE invoices worker-1 PX 86400000
run KAHUNA.CLUSTER SPLIT 2
until run KAHUNA.CLUSTER PARTITIONS | grep -x 12288 > /dev/null; do :; done
run SHUTDOWN || true
wait $server

start
until [ "$(run GET key1)" = 1 ]; do :; done
for i in $(seq 101 200); do run SET "key$i" "$i" > /dev/null; done
finish

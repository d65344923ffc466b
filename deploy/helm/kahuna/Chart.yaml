apiVersion: v2
name: kahuna
description: A server that speaks the Redis protocol and keeps what it acknowledges.
type: application
version: 0.5.0-dev
appVersion: 0.5.0-dev
# The pods use the sleep action of preStop.
kubeVersion: ">=1.30.0-0"
keywords: [redis, raft, database]

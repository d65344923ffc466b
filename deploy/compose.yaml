# Three nodes on one machine; see docs/operations/deployment.md. Put PASSWORD and CLUSTER_SECRET into deploy/.env, and
# run: docker compose -f deploy/compose.yaml up --wait
name: kahuna

x-node: &node
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # Longer than shutdown-timeout, within which a node hands over its leaderships.
  stop_grace_period: 30s
  environment:
    KAHUNA_INITIAL_CLUSTER: kahuna-1=kahuna-1:7101,kahuna-2=kahuna-2:7101,kahuna-3=kahuna-3:7101
    KAHUNA_CLUSTER_SECRET: ${CLUSTER_SECRET:?set CLUSTER_SECRET, with which the nodes authenticate each other}
    KAHUNA_REQUIREPASS: ${PASSWORD:?set PASSWORD, with which clients log in}
    KAHUNA_CLI_PASSWORD: ${PASSWORD:?set PASSWORD, with which clients log in}
    KAHUNA_PORT: "6379"
    KAHUNA_ROLE_PORT: "6380"
    KAHUNA_CLUSTER_CLIENTS: "6381"
    KAHUNA_ADMIN_PORT: "9100"
    KAHUNA_ADMIN_BIND: 0.0.0.0
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - "fetch('http://127.0.0.1:9100/readyz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"
    interval: 10s
    timeout: 5s
    start_period: 60s

services:
  kahuna-1:
    <<: *node
    command: [--node-id, kahuna-1]
    ports: ["127.0.0.1:7001:6379", "127.0.0.1:9101:9100"]
    volumes: ["data-1:/data"]
  kahuna-2:
    <<: *node
    command: [--node-id, kahuna-2]
    ports: ["127.0.0.1:7002:6379", "127.0.0.1:9102:9100"]
    volumes: ["data-2:/data"]
  kahuna-3:
    <<: *node
    command: [--node-id, kahuna-3]
    ports: ["127.0.0.1:7003:6379", "127.0.0.1:9103:9100"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      # The checks install Debian packages.
      image: node:26-bookworm
      # The checks create namespaces and mount file systems (--privileged), kill processes, which must be reaped
      # (--init), and listen on the IPv6 loopback address.
      options: --privileged --init --sysctl net.ipv6.conf.lo.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade check builds earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The checks install the versions of Redis, Valkey and Node.js that Debian lacks from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run

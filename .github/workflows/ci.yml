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
      # .ci/run installs Debian packages.
      image: node:20-bookworm
      # The checks mount small file systems (--privileged) and kill processes, which must be reaped (--init).
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade check builds earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

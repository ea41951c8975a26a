name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # As root in Debian, the set-up installs the servers that tests need. The partition test makes network
    # namespaces, and the tests of a full disk mount one.
    container:
      image: node:20-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        # The upgrade test builds earlier releases from the history.
        with:
          fetch-depth: 0
      - name: Install the programs that the set-up does not
        run: |
          apt-get -qq update
          apt-get -qq install -y --no-install-recommends chromium iproute2
      - name: Let git read a checkout of another owner
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The release workflow tests a tag with these jobs.
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [quick, 1/3, 2/3, 3/3]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # As root in Debian, the set-up installs the servers that tests need. The partition test makes network
    # namespaces, and the tests of a full disk mount one.
    container:
      image: node:26-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        # The upgrade test builds earlier releases from the history.
        with:
          fetch-depth: 0
      # The set-up builds the NATS version of packaging/versions.json with Go.
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install Python and Maven, which are too old in Debian
        run: |
          micromamba create -y -q -p /opt/python -c conda-forge "python=$(cat .python-version)" pip
          curl -fsS https://archive.apache.org/dist/maven/maven-3/3.10.3/binaries/apache-maven-3.10.3-bin.tar.gz | tar -xz -C /opt
          printf '%s\n' /opt/python/bin /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
      - name: Let git read a checkout of another owner
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.part }}

  # The README's two commands, run by a user without root.
  non-root:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
    runs-on: ${{ matrix.os }}
    # macOS has not been tested, so a failure there does not block a release.
    continue-on-error: ${{ startsWith(matrix.os, 'macos') }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: npm start
        run: |
          test "$(id -u)" -ne 0
          npm start &
          curl -fsS --retry 150 --retry-delay 2 --retry-all-errors http://127.0.0.1:7401/readyz
          kill $!
          wait
      # With CI=true, a test that is skipped on this system would be a failure.
      # GOPROXY=off makes the set-up download the release archive, as it does on a machine without Go.
      - run: CI=false GOPROXY=off npm test
      - name: Verify that the tests had a NATS server
        run: for program in node_modules/.cache/weir-tools/nats-server-*/nats-server; do "$program" -v; done

  systemd:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        # The run builds the package of an earlier release from the history.
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - run: sudo apt-get -qq update && sudo apt-get -qq install -y debootstrap debian-archive-keyring systemd-container
      - name: Allow traffic between the containers, which Docker's default policy drops
        run: sudo iptables -P FORWARD ACCEPT
      - run: npm ci
      - run: sudo env "PATH=$PATH" npm run e2e -- systemd --json

  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm run compose:test

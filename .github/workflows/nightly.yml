name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
  # The release workflow tests a tag with these jobs.
  workflow_call:

permissions:
  contents: read

jobs:
  # The summary of each group names the runs that this machine cannot perform.
  release:
    strategy:
      fail-fast: false
      matrix:
        group: [clients, kubernetes, machines, protocols, simulations, slow]
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # The runs need Debian's packages, root and network namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        # The upgrade tests build earlier releases from the history.
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - name: Install the programs that the set-up does not
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get -qq update
          apt-get -qq install -y --no-install-recommends jq \
            mariadb-server redis-server rabbitmq-server python3-pika python3-redis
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
      - run: npm run test:release -- --group ${{ matrix.group }}
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.group }}
          path: node_modules/.cache/weir-tests
          include-hidden-files: true

  # This group needs the runner's own Docker engine, so it runs outside a container.
  docker:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - name: Install Traefik for the Compose stacks
        run: |
          gh release download v3.7.1 --repo traefik/traefik --pattern '*_linux_amd64.tar.gz' --output - | sudo tar -xz -C /usr/local/bin traefik
        env:
          GH_TOKEN: ${{ github.token }}
      - run: sudo env "PATH=$PATH" CI=true DOCKER_HOST=unix:///var/run/docker.sock node scripts/test.mjs --release --group docker
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: logs-docker
          path: node_modules/.cache/weir-tests
          include-hidden-files: true

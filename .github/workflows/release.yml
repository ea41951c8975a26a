name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  release-suite:
    uses: ./.github/workflows/nightly.yml

  publish:
    needs: [test, release-suite]
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: sudo apt-get update && sudo apt-get install -y libatomic1 libatomic1-arm64-cross
      - run: npm run package
      - name: Try the .deb
        run: |
          sudo apt-get install -y ./dist.packages/weir-*-x64.deb
          weir version | grep "commit ${GITHUB_SHA::12}$"
          systemd-analyze verify /usr/lib/systemd/system/weir-server.service
      - name: Build the image
        run: |
          docker build --build-arg "WEIR_COMMIT=${GITHUB_SHA::12}" --tag "weir:$GITHUB_REF_NAME" .
          docker save "weir:$GITHUB_REF_NAME" | gzip > "dist.packages/weir-$GITHUB_REF_NAME-image-x64.tar.gz"
          cd dist.packages && sha256sum weir-*-image-* >> SHA256SUMS
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { on = ($2 == version); next } on' CHANGELOG.md |
            sed "s#](docs/#]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/#g" > "$RUNNER_TEMP/notes.md"
          test -s "$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" dist.packages/* --verify-tag --notes-file "$RUNNER_TEMP/notes.md"

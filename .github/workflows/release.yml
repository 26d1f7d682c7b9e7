name: Release

# The logic is in .ci/release, and the step "packages" runs it without GitHub.
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the release gate compares the commit with those on which the steps have passed
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # other workflows can write to the cache
      - run: bash .ci/release/vulnerabilities
      - run: bash .ci/release/build "$GITHUB_REF_NAME" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist
          if-no-files-found: error

  install:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-22.04, ubuntu-24.04, ubuntu-22.04-arm, ubuntu-24.04-arm]
        format: [deb, archive]
        include:
          - { runner: macos-15, format: archive }
          - { runner: macos-15-intel, format: archive }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          sparse-checkout: .ci/release
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - run: sh ../.ci/release/install "$GITHUB_REF_NAME" "$FORMAT"
        working-directory: dist
        env:
          FORMAT: ${{ matrix.format }}

  publish:
    needs: install
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # to create the release
      id-token: write # to sign the attestations
      attestations: write
    steps:
      - uses: actions/checkout@v6
        with:
          sparse-checkout: .ci/release
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - id: sbom
        run: echo "path=dist/starling_${GITHUB_REF_NAME#v}_sbom.cdx.json" >>"$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v4
        with:
          subject-checksums: dist/SHA256SUMS
      - uses: actions/attest-sbom@v4
        with:
          subject-path: |
            dist/*.deb
            dist/*.tar.gz
          sbom-path: ${{ steps.sbom.outputs.path }}
      - run: bash ../.ci/release/publish "$GITHUB_REF_NAME"
        working-directory: dist
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

name: Long checks

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: bash .ci/release/vulnerabilities

  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - id: list
        shell: bash
        run: |
          names=$(bash .ci/long --list | jq -Rnc '[inputs]')
          echo "steps=$names" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    # A standard runner has too little memory for a thousand simulated robots.
    runs-on: ${{ matrix.step == 'library_thousand' && vars.LARGE_RUNNER || 'ubuntu-latest' }}
    timeout-minutes: 355 # GitHub ends a job after six hours
    container:
      # The steps need root on Debian. They mount file systems and create network namespaces.
      image: buildpack-deps:bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the compatibility checks build released commits
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v6
        with:
          node-version-file: cmd/internal/ui/web/package.json
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - shell: bash
        run: |
          bash .ci/long "$STEP" || {
            status=$?
            [ "$status" = 3 ] || exit "$status"
            echo "::warning::$STEP cannot run on this runner, and is not tested"
          }
        env:
          STEP: ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: netsim-failures-${{ matrix.step }}
          path: /tmp/netsim-failures
          if-no-files-found: ignore

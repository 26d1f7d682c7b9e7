# A GitHub Actions workflow that ships each version tag to a swarm. Copy it to .github/workflows.
# The manual's page "Shipping from CI" explains how to create the two secrets and the variable.
name: Ship

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

# Never cancel a running job: it may have the only copy of a release that is being rolled out.
concurrency:
  group: starling-ship
  cancel-in-progress: false
  queue: max # otherwise a new tag cancels the job that is already waiting

env:
  STARLING_REF: latest # set this to the version that your robots run

jobs:
  ship:
    runs-on: ubuntu-latest
    environment: fleet # holds the secrets; restrict it to your release tags
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - name: Build
        run: make # replace this with the command that fills ./build

      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false

      - name: Install Starling
        run: go install "github.com/starling-swarm/starling/cmd/starling@$STARLING_REF"

      - name: Ship
        env:
          STARLING_CREDENTIAL: ${{ secrets.STARLING_CREDENTIAL }}
          RELEASE_KEY: ${{ secrets.STARLING_RELEASE_KEY }}
          PEER: ${{ vars.STARLING_PEER }}
        run: |
          eval "$(ssh-agent -s)"
          trap 'ssh-agent -k' EXIT
          ssh-add - <<<"$RELEASE_KEY"
          unset RELEASE_KEY
          starling ship ./build --version "${GITHUB_REF_NAME#v}" \
            --signer ssh-agent --peer "$PEER" --timeout 45m

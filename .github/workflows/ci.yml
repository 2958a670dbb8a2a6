# Runs .ci/run and govulncheck for each commit on main and for each pull request.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # .ci/run installs its programs as root on Debian, but Debian 12's own Node.js is too old.
    # The tests of machines and images create namespaces, and other tests leave orphans for init to reap.
    container:
      image: node:20-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the checks build earlier releases, and the number of commits selects the part
          persist-credentials: false
      # Git and Firefox refuse directories that belong to another user.
      - run: chown -R root:root . "$HOME"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # the build cache of a run takes several gigabytes
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run

  # This check is not a part of .ci/run, because it downloads the vulnerability database.
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...

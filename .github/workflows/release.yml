# Builds the files of a tagged commit, and attaches them to a draft release.
# See deploy/manual/develop/releasing.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # to create the release
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the go command derives the binary's version from the tags
          persist-credentials: false
      - name: Check the tag
        run: |
          version=$(node -p 'require("./edge/client/js/package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but edge/client/js/package.json specifies version $version"
            exit 1
          fi
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # a release must not contain the output of another run
      - run: go test ./deploy/release
      - run: go run ./deploy/release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "hawser $GITHUB_REF_NAME" --notes "See CHANGELOG.md." dist/*
        env:
          GH_TOKEN: ${{ github.token }}

# This workflow is checked with actionlint, but has not yet run on a host.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  quick:
    uses: ./.github/workflows/steps.yml

  platforms:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests read the releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: go test ./...
        env:
          TMPDIR: ${{ runner.temp }}
          TMP: ${{ runner.temp }}
      - name: Keep the files of failed seeds
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failure-${{ matrix.os }}
          path: ${{ runner.temp }}/quorate-sim
          if-no-files-found: ignore

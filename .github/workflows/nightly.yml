# This workflow is checked with actionlint, but has not yet run on a host.
name: nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash # with pipefail

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - id: list
        run: |
          steps=$(.ci/run --list slow | jq --compact-output --null-input --raw-input '[inputs] - ["kubernetes"]')
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  slow:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/steps.yml
    with:
      step: ${{ matrix.step }}

  # The runner has cgroup v2, so this step gets its cluster from kind. The runner has buildah, kubectl and helm.
  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the previous release
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: helm/kind-action@v1
        with:
          cluster_name: kind
      - name: Let the tests enlarge claims
        run: |
          kubectl patch storageclass standard --patch '{"allowVolumeExpansion": true}'
      - run: .ci/run kubernetes
        env:
          LOAD_IMAGE: kind load image-archive

  # This is no step of .ci/run, because its result depends on a database and not only on the tree.
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          check-latest: true
      - run: |
          status=0
          for file in $(git ls-files '*go.mod' ':!tools'); do
            go tool -modfile=tools/go.mod govulncheck -C "$(dirname "$file")" ./... || status=1
          done
          exit "$status"

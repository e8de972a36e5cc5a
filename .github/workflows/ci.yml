name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix: # one machine each
        part: [lint, test, e2e, simulate, drawn, python, demo]
        go: ["1.26"]
        include: # the README's two commands with the other supported release
          - {part: test, go: "1.27"}
          - {part: demo, go: "1.27"}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: ${{ matrix.go }}
          check-latest: true # go.mod may name a later patch than the runner has
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11" # the version that wrote the Python jobs in node/testdata
      # Root installs the missing tools, and runs the tests of network namespaces and mounts.
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/run all ${{ matrix.part }}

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
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11" # the version that wrote the Python jobs in node/testdata
      # Root installs the missing tools, and runs the tests of network namespaces and mounts.
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/run ${{ matrix.part }}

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
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: actions/setup-python@v7
        with:
          # The last is python3. The first wrote the Python jobs in node/testdata.
          python-version: |
            3.11
            3.15
      # Root installs the missing tools, and runs the tests of network namespaces and mounts.
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/run all ${{ matrix.part }}

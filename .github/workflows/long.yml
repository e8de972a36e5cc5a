name: long

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix: # one machine each, because together they take longer than a job may
        check: [slow, python, spark, recipes, images, systems, wide, simulate, drawn, race, coverage, builds, fuzz]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases from the history
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - uses: actions/setup-python@v7
        with:
          # The last is python3. The first wrote the Python jobs in node/testdata.
          python-version: |
            3.11
            3.15
      - uses: mamba-org/setup-micromamba@v3 # installs Kubo, GoReleaser and actionlint
      # Root installs the missing tools, and runs the tests of network namespaces and mounts.
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/long ${{ matrix.check }}

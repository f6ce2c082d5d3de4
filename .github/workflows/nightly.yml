# Runs each slow suite of scripts/test as a job of its own.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The first fresh seed. By default, it is derived from the commit.
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        # The file requires these two variables, which the list does not depend on.
        env: {work: unused, slow_tests: unused}
        run: |
          source scripts/lib/slow_suites.sh
          echo "suites=$(jq --compact-output --null-input '$ARGS.positional' --args "${all_suites[@]:?}")" >>"$GITHUB_OUTPUT"
  slow:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-latest
    container:
      # The tests install Debian 12's packages.
      image: rust:1.100-bookworm
      # The tests make mounts and namespaces, and wait until killed servers are reaped.
      options: --privileged --init
    timeout-minutes: 300
    env:
      CARGO_INCREMENTAL: 0
      ORDAIN_FRESH_SEED: ${{ inputs.seed }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The previous release is taken from its commit.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Without micromamba, the steps with RabbitMQ 4 and OpenTofu would be skipped.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@v2
        with:
          # This suite compiles the dependencies of every test.
          save-if: ${{ matrix.suite == 'rust' }}
          cache-on-failure: true
      - run: .ci/run --slow ${{ matrix.suite }}

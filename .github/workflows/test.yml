# The gate. Together, these jobs run what .ci/run runs.
name: test
on: [push, pull_request]
permissions:
  contents: read
# As in .ci/run, which gives the reasons.
env:
  CARGO_INCREMENTAL: 0
  CARGO_PROFILE_DEV_DEBUG: 0
jobs:
  gate:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: lints, command: scripts/lint}
          - {name: quick-tests, command: scripts/test}
          - {name: other-tests, command: ORDAIN_TEST_LINTS=0 scripts/test --rest}
    runs-on: ubuntu-latest
    # The tests install Debian 12's packages.
    container: rust:1.100-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        if: matrix.name != 'quick-tests'
        with:
          node-version: 26
      # Keeps the compiled dependencies and nextest.
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.name }}
          cache-on-failure: true
      - run: ${{ matrix.command }}
  # Beyond .ci/run. It needs no other servers, so it has only what the author of a test uses.
  macos:
    runs-on: macos-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: rustup default 1.100
      - uses: Swatinem/rust-cache@v2
        with:
          cache-on-failure: true
      - run: cargo test --locked --example world --example cluster
      - run: cargo build --locked
      - run: tests/release/serve_signed.sh target/debug/ordain

# Makes and tests the files for a tag, and attaches them to a draft release; see docs/internals/releasing.md.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  files:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    container:
      # The tests install Debian 12's packages.
      image: rust:1.100-bookworm
      # Buildah and the tests make mounts and namespaces.
      options: --privileged
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The manual's site takes Mermaid from npm.
      - uses: actions/setup-node@v6
        if: matrix.architecture == 'amd64'
        with:
          node-version: 26
      - run: scripts/lib/install.sh dpkg-shlibdeps buildah venv
      - run: rustup component add llvm-tools
      - run: scripts/release --tag "$GITHUB_REF_NAME" target/files
      - run: tests/release/files.sh target/files
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: target/files
          if-no-files-found: error
          compression-level: 0
  draft:
    needs: files
    runs-on: ubuntu-latest
    permissions:
      contents: write
    timeout-minutes: 15
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - run: sha256sum --check --strict SHA256SUMS-amd64 SHA256SUMS-arm64
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

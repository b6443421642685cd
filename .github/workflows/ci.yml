# Tests each change. A tag such as v0.3.0 also builds the release's files. See docs/contributing/releasing.md.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # A newer clippy has new warnings, which would fail `make test`.
  RUSTUP_TOOLCHAIN: "1.95.0"

jobs:
  test:
    runs-on: ubuntu-24.04
    # The tests install Debian 12's packages. They also need an init that reaps killed processes.
    container:
      image: python:3.11-bookworm
      options: --init
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUSTUP_TOOLCHAIN }}
          components: clippy, rustfmt
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      - name: make test
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/run

  dist:
    if: github.ref_type == 'tag'
    needs: test
    strategy:
      fail-fast: false
      matrix:
        include:
          - {arch: x86_64, runner: ubuntu-24.04}
          - {arch: aarch64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(make version)"
      - uses: actions/setup-python@v6
        with: {python-version: "3.11"}
      - uses: dtolnay/rust-toolchain@v1
        with:
          toolchain: ${{ env.RUSTUP_TOOLCHAIN }}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      - run: make dist
      - name: Build the image, and run a statement in it
        run: |
          docker build --tag aurora-engine .
          docker run --rm aurora-engine --version
          docker run --rm --entrypoint python aurora-engine -c 'import aurora_engine as au; au.open("shop").sql("SELECT 1")'
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.arch }}
          path: dist/
          if-no-files-found: error

name: ci
on: [push, pull_request]
permissions: { contents: read }
jobs:
  run:
    runs-on: ubuntu-latest
    # A fresh Debian 12 with Rust. The script installs the rest.
    container:
      image: rust:1.100-bookworm
      # The tests of external programs need user namespaces: see `seedbed doctor`.
      options: >-
        --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt apparmor=unconfined
        --security-opt systempaths=unconfined
    # `.ci/run` must end within 30 minutes on two cores. audit.yml runs the longer checks.
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        # `.ci/run` prints how many commits old each part of the audit is.
        with: { persist-credentials: false, fetch-depth: 0 }
      # The lints ask git for the files, whose owner is not the container's user.
      - run: git config --global --add safe.directory '*'
      # It brings newer versions of Go, Node.js and ShellCheck for the lints.
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  # Every system must make the runs that scenarios/library.digests records.
  digests:
    strategy:
      fail-fast: false
      matrix: { os: [ubuntu-latest, macos-latest, windows-latest] }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: rustup default 1.100
      - run: cargo xtask digests

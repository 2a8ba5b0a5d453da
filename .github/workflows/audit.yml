# Runs one pass of the audit each week.
name: audit
on:
  schedule: [{ cron: "17 2 * * 6" }]
  workflow_dispatch:
permissions: { contents: read }
env: { CARGO_INCREMENTAL: 0 }
jobs:
  pass:
    runs-on: ubuntu-latest
    # The examples use the servers of Debian 12. Some units need user namespaces or mount ext4.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup component add clippy rustfmt
      # This job cannot commit its record, so the number of its run selects the units.
      - run: cargo xtask audit --pass ${{ github.run_number }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: audit
          path: |
            xtask/audit.json
            xtask/seedbed-regressions
            target/audit/**/log
            target/audit/**/failures
            seedbed/fuzz/artifacts

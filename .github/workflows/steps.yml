# Runs every step that `cargo xtask steps` lists, each in a job of its own.
name: steps
on:
  schedule: [{ cron: "17 2 * * 6" }]
  workflow_dispatch:
permissions: { contents: read }
env: { CARGO_INCREMENTAL: 0 }
jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - id: list
        run: |
          steps=$(cargo xtask steps --json)
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    name: ${{ matrix.step }}
    strategy:
      fail-fast: false
      # Leaves runners for the checks of commits.
      max-parallel: 10
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-latest
    # The examples use the servers of Debian 12. Some steps need user namespaces or mount ext4.
    container:
      image: rust:1-bookworm
      options: --privileged --init
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v4
        # The step `archive` lets cargo fetch from this clone, which must not be shallow.
        with: { persist-credentials: false, fetch-depth: 0 }
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup component add clippy rustfmt
      - run: cargo xtask step ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.step }}
          if-no-files-found: ignore
          path: |
            target/long
            seedbed/fuzz/artifacts

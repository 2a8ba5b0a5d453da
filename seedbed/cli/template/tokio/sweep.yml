# .github/workflows/sweep.yml, as written by `seedbed new`. It needs a committed Cargo.lock, and a `git`
# dependency on seedbed in Cargo.toml.
name: sweep
on:
  push:
  pull_request:
  schedule: [{ cron: "0 3 * * *" }]
permissions: { contents: read }
jobs:
  sweep:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      # Caches seedbed and the other dependencies, so that later builds compile only your package.
      - uses: Swatinem/rust-cache@v2
      - run: cargo test
        env: { SEEDBED_SEEDS: 2000, SEEDBED_CAMPAIGN: "${{ github.run_id }}" }
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failures
          path: target/debug/seedbed-failures
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v4
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }

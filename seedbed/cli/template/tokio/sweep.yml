# .github/workflows/sweep.yml, as written by `seedbed new`. Commit Cargo.lock too: it pins seedbed.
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
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - name: Check that seedbed does not come from a local clone
        run: |
          if grep -E '^seedbed.* path = "(/|[.][.]/|[A-Z]:)' Cargo.toml; then
            echo '::error file=Cargo.toml::CI lacks this folder. In each line above, replace the path with git = "URL", where URL is a repository of seedbed.'
            exit 1
          fi
      # Caches seedbed and the other dependencies, so that later builds compile only your package.
      - uses: Swatinem/rust-cache@v2
      - run: cargo test
        env: { SEEDBED_REQUIRE_PLATFORM: 1, SEEDBED_SEEDS: 2000, SEEDBED_CAMPAIGN: "${{ github.run_id }}" }
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures
          path: target/debug/seedbed-failures
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }

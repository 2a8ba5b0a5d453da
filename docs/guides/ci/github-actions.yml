# .github/workflows/sweep.yml: some seeds with each push, and many on four machines each night.
name: sweep
on:
  push:
  schedule: [{ cron: "0 3 * * *" }]
jobs:
  push:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release --bin seedbed
      - run: ./target/release/seedbed sweep scenarios/library/*/storm.json --seeds 200 --campaign ${{ github.run_id }} --out sweep
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: sweep, path: sweep }
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }
  # Build once: `merge` refuses shards from different builds.
  build:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --release --bin seedbed
      - uses: actions/upload-artifact@v7
        with: { name: program, path: target/release/seedbed }
  night:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix: { part: [1, 2, 3, 4] }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: { name: program }
      - run: chmod +x seedbed && ./seedbed sweep scenarios/library/*/storm.json --seeds 20000 --campaign ${{ github.run_id }} --shard ${{ matrix.part }}/4 --out part-${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: "part-${{ matrix.part }}", path: "part-${{ matrix.part }}" }
  together:
    if: always() && needs.build.result == 'success'
    needs: [build, night]
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      # Each shard is downloaded into its own folder.
      - uses: actions/download-artifact@v8
      - run: chmod +x program/seedbed && ./program/seedbed merge part-1 part-2 part-3 part-4 --campaign ${{ github.run_id }} --out all
      # Download this artifact and open index.html.
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: all, path: all }
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }

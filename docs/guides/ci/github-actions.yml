# .github/workflows/sweep.yml: some seeds with each push, and many on four machines each night.
name: sweep
on:
  push:
  schedule: [{ cron: "0 3 * * *" }]
permissions: { contents: read }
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
      # The program stays outside the checkout, which may have a folder of the same name.
      - uses: actions/download-artifact@v8
        with: { name: program, path: "${{ runner.temp }}/bin" }
      - run: chmod +x "$RUNNER_TEMP/bin/seedbed" && echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
      - run: seedbed sweep scenarios/library/*/storm.json --seeds 20000 --campaign ${{ github.run_id }} --shard ${{ matrix.part }}/4 --out "$RUNNER_TEMP/shards/${{ matrix.part }}"
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: "part-${{ matrix.part }}", path: "${{ runner.temp }}/shards" }
  together:
    if: always() && needs.build.result == 'success'
    needs: [build, night]
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: { name: program, path: "${{ runner.temp }}/bin" }
      - run: chmod +x "$RUNNER_TEMP/bin/seedbed" && echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
      # If a machine was lost, `merge` still reports what the others found, and lists the missing runs.
      - uses: actions/download-artifact@v8
        with: { pattern: "part-*", merge-multiple: true, path: "${{ runner.temp }}/shards" }
      - run: seedbed merge "$RUNNER_TEMP"/shards/* --out all
      # Download this artifact and open index.html.
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: all, path: all }
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }

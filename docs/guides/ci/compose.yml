# .github/workflows/seedbed.yml: tests the application of compose.yaml with each push.
name: seedbed
on: push
permissions: { contents: read }
jobs:
  test:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      # Set the variables SEEDBED_REPOSITORY and SEEDBED_COMMIT in the settings of your repository.
      - uses: actions/cache@v6
        id: program
        with: { path: ~/.cargo/bin/seedbed, key: "seedbed-${{ vars.SEEDBED_COMMIT }}" }
      - if: steps.program.outputs.cache-hit != 'true'
        run: cargo install --locked --git "${{ vars.SEEDBED_REPOSITORY }}" --rev "${{ vars.SEEDBED_COMMIT }}" seedbed-cli
      # Ubuntu restricts the user namespaces that the sandbox needs.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 && seedbed doctor
      # Replace these lines with those that `seedbed test` prints when the images are missing.
      - run: |
          mkdir -p .seedbed/images
          docker compose build web && docker save -o .seedbed/images/shop-web_latest.tar shop-web:latest
          docker pull postgres:15 && docker save -o .seedbed/images/postgres_15.tar postgres:15
      # seedbed masks the values of the variables in the results and the record.
      - run: seedbed test --trust --seeds 100 --campaign ${{ github.run_id }} --out "$RUNNER_TEMP/results"
      # Download this artifact and open index.html.
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: results, path: "${{ runner.temp }}/results" }
      # Commit the files of this artifact to seedbed-regressions. Every later run then tries them first.
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: seedbed-regressions, path: seedbed-regressions, if-no-files-found: ignore }

# Publishes the documents and the playground. In the repository's settings, the source of Pages
# must be "GitHub Actions".
name: pages
on:
  push: { branches: [main] }
  workflow_dispatch:
permissions: { contents: read }
concurrency: { group: pages }
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - run: rustup default 1.100
      - run: rustup target add wasm32-unknown-unknown
      - run: .ci/install mdbook
      - run: cargo xtask site
      - run: node seedbed/play/wasm/digests.mjs target/site/play scenarios/library.digests quickstart
      - uses: actions/upload-pages-artifact@v5
        with: { path: target/site }

  deploy:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { pages: write, id-token: write }
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5

# Builds the archives for `cargo binstall`, and attaches them to a draft release.
name: release
on:
  push:
    tags: ["v[0-9]*"]
permissions: { contents: read }
defaults:
  run: { shell: bash }
jobs:
  build:
    strategy:
      matrix:
        include:
          # A program from Debian 12 runs with glibc 2.36 or later.
          - { os: ubuntu-latest, container: "rust:1.100-bookworm" }
          - { os: ubuntu-26.04-arm, container: "rust:1.100-bookworm" }
          - { os: macos-latest }
          - { os: macos-26-intel }
          - { os: windows-latest }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    timeout-minutes: 180
    steps:
      # The program embeds scenarios and templates, so their line ends must not change.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup default 1.100
      # The profile-guided build needs llvm-profdata.
      - run: rustup component add llvm-tools
      - run: cargo --locked xtask dist --tag "$GITHUB_REF_NAME"
      - run: target/pgo/*/dist/seedbed sweep raft/storm
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.os }}
          path: target/dist/*.tgz
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { contents: write }
    steps:
      - uses: actions/download-artifact@v8
        with: { merge-multiple: true }
      - run: sha256sum -- *.tgz >SHA256SUMS
      - run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --repo "$GITHUB_REPOSITORY"
          --title "seedbed $GITHUB_REF_NAME" --notes "See CHANGELOG.md." ./*.tgz SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}

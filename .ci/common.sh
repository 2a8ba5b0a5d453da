# shellcheck shell=bash
# Shared by .ci/run and .ci/long. They source it from the root of the repository.

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tools=$PWD/target/tools

step() { printf '\n== %s (after %s s)\n' "$*" "$SECONDS"; }

is_ci() { [ -n "${CI:-}" ] && [ "$CI" != false ]; }

# Whether these programs are installed. In CI, installs those that are missing, or ends the script.
# Elsewhere, prints the command that installs them.
has() {
    local name
    for name; do
        # A toolchain must not hide the default one, so its users name its folder.
        if [[ $name != rust-* ]]; then PATH=$PATH:$tools/$name/bin; fi
        if type -P "$name" >/dev/null || [ -x "$tools/$name/bin/cargo" ]; then continue; fi
        if ! is_ci; then
            echo "SKIPPED: this step needs $name; install it with \`.ci/install $name\`"
            return 1
        fi
        .ci/install "$name" || exit 1
    done
}

# The parts that `check` and `check-tokio` share.
target=${CARGO_TARGET_DIR:-$PWD/target}/debug
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT

# Runs a command that must find a violation.
violates() {
    local code=0
    "$@" >"$results/output" 2>&1 || code=$?
    if [ "$code" != 100 ]; then
        cat "$results/output"
        echo "expected a violation, but got the exit code $code: $*" >&2
        exit 1
    fi
}

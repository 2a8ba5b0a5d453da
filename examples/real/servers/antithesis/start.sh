#!/bin/sh
# Starts the store. The catalog declares its assertions, including those that no seed reaches.
set -e
here=$(dirname "$0")
export PYTHONPATH="$here/../../../../target/tools/antithesis"
/usr/bin/python3 -B -m antithesis.catalog "$here" >/tmp/catalog.json
export ANTITHESIS_ASSERTION_CATALOG=/tmp/catalog.json
exec /usr/bin/python3 -B "$here/store.py" "$@"

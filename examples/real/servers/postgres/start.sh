#!/bin/sh
# Starts PostgreSQL with these arguments. The first boot creates the cluster.
set -e
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done

# The new name marks the cluster as complete, so a crash during `initdb` only repeats it.
if [ ! -d cluster ]; then
    rm -rf unfinished
    initdb --pgdata unfinished --username postgres
    mv unfinished cluster
    sync .
fi
exec postgres -D cluster -k /tmp "$@"

#!/bin/sh
# Runs PostgreSQL in the working directory. With the argument `create`, it creates the database.
set -e
# Debian keeps these programs outside PATH.
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done
export PGDATA="$PWD/cluster"

if [ "$1" = create ]; then
    initdb --username app --auth trust --no-locale --no-sync --wal-segsize 1
    echo "host all all all trust" >>"$PGDATA/pg_hba.conf"
    exec postgres --single -c exit_on_error=on postgres <"$(dirname "$0")/schema.sql"
fi

# A power failure can leave this file empty, and PostgreSQL then refuses to start.
rm -f "$PGDATA/postmaster.pid"
# Without the timeout, a client that loses its power would keep its locks for hours.
exec postgres -h 0.0.0.0 -k "" -c idle_in_transaction_session_timeout=2s \
    -c shared_buffers=8MB -c recovery_init_sync_method=syncfs

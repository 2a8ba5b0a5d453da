#!/bin/sh
# Usage: db.sh create | serve | is-ready
set -e
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done

# Creates the cluster under another name first, so that a crash cannot leave half of it.
create() {
    if [ -d "$PGDATA" ]; then return; fi
    rm -rf "$PGDATA.new"
    initdb -D "$PGDATA.new" -U shop -A trust --no-locale --no-sync --wal-segsize 1
    echo "host all all all trust" >>"$PGDATA.new/pg_hba.conf"
    sync -f "$PGDATA.new"
    mv "$PGDATA.new" "$PGDATA"
    sync -f "$PGDATA"
}

serve() {
    # Docker does not run `x-seedbed.setup`.
    create
    # A power failure can leave this file empty, and PostgreSQL then refuses to start.
    rm -f "$PGDATA/postmaster.pid"
    commit=on
    if [ "$SHOP_BUG" = async-commit ]; then commit=off; fi
    exec postgres -h 0.0.0.0 -k "" -c shared_buffers=8MB -c recovery_init_sync_method=syncfs \
        -c synchronous_commit=$commit
}

case $1 in
create) create ;;
serve) serve ;;
is-ready) exec pg_isready -h 127.0.0.1 -U shop -d postgres ;;
*) echo "usage: db.sh create | serve | is-ready" >&2 && exit 2 ;;
esac

#!/usr/bin/env bash
# Starts PostgreSQL in the way that the official image does: as root at first, and then as postgres.
set -Eeuo pipefail
shopt -s nullglob

create_cluster() {
    local user=${POSTGRES_USER:-postgres} script
    local database=${POSTGRES_DB:-$user}
    : "${POSTGRES_PASSWORD:?must be set}"
    initdb --username "$user" --pwfile <(echo "$POSTGRES_PASSWORD") ${POSTGRES_INITDB_ARGS:-}
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"

    # The temporary server has only a Unix socket, so that no other service reaches it.
    pg_ctl --options "-c listen_addresses=''" --wait start
    if [ "$database" != postgres ]; then
        psql --username "$user" --dbname postgres --set ON_ERROR_STOP=1 --set name="$database" \
            <<<'CREATE DATABASE :"name"'
    fi
    for script in /docker-entrypoint-initdb.d/*.sql; do
        psql --username "$user" --dbname "$database" --set ON_ERROR_STOP=1 --file "$script"
    done
    pg_ctl --mode fast --wait stop
    # A power failure would otherwise lose the two new lines.
    sync --file-system "$PGDATA"
}

if [ "$1" = postgres ]; then
    mkdir -p "$PGDATA"
    chmod 00700 "$PGDATA"
    if [ "$(id -u)" = 0 ]; then
        find "$PGDATA" /var/run/postgresql ! -user postgres -exec chown postgres {} +
        exec gosu postgres "$BASH_SOURCE" "$@"
    fi
    [ -s "$PGDATA/PG_VERSION" ] || create_cluster
    # A power failure can leave these files empty, and PostgreSQL then refuses to start.
    rm -f "$PGDATA/postmaster.pid" /var/run/postgresql/.s.PGSQL.*.lock
fi
exec "$@"

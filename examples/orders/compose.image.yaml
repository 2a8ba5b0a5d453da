# Takes PostgreSQL from an image, whose entry script starts as root. See README.md.
x-client: &client
  environment: { PGPASSWORD: example }

services:
  db:
    image: orders-postgres
    user: root
    command: postgres -c shared_buffers=8MB -c recovery_init_sync_method=syncfs
    environment:
      PGDATA: /var/lib/postgresql/data
      POSTGRES_PASSWORD: example
      POSTGRES_INITDB_ARGS: --no-locale --no-sync --wal-segsize 1
    volumes: ["./image/initdb.d:/docker-entrypoint-initdb.d:ro"]
    x-seedbed:
      root: docker-archive:./postgres.tar
      # The script creates the cluster. The server then only prints its version.
      # With the official image, use [docker-ensure-initdb.sh] instead.
      setup: !override [docker-entrypoint.sh, postgres, --version]
  migrate: *client
  web: *client
  worker: *client
  driver: *client

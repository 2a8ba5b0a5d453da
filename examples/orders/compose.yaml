# A small shop. SHOP_BUG plants a bug: none, double-charge, async-commit, dual-write or no-default.
# Compose ignores the keys `x-seedbed`. All other keys are standard.
name: orders

x-seedbed:
  # Take the programs from this machine, and not from the images.
  root: host
  # Faults begin when the driver reports that setup is complete.
  setup_wait: 1m
  faults: { during: 4s, kinds: [crash, pause, partition], times: [4, 8], for: [200ms, 1500ms] }

x-python: &python
  build: .
  volumes: ["./app:/app:ro"]
  environment:
    PYTHONPATH: /app
    SHOP_BUG: ${SHOP_BUG:-none}
    SHOP_VERSION: 2
    PYTHONUNBUFFERED: 1

services:
  db:
    image: postgres:15
    user: postgres
    command: ["/app/db.sh", "serve"]
    environment:
      - PGDATA=/var/lib/postgresql/data/cluster
      - SHOP_BUG=${SHOP_BUG:-none}
    volumes: ["./app:/app:ro", "db-data:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD", "/app/db.sh", "is-ready"]
      interval: 1s
      retries: 30
    restart: always
    # This command runs once, and each seed starts from its disk.
    x-seedbed: { setup: ["/app/db.sh", "create"] }

  queue:
    image: redis:7
    command: redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no
    volumes: ["queue-data:/data"]
    healthcheck:
      test: ["CMD", "redis-cli", "ping"]
      interval: 1s
      retries: 30
    restart: always

  migrate:
    <<: *python
    command: ["/app/migrate.py"]
    depends_on:
      db: { condition: service_healthy }

  web:
    <<: *python
    command: gunicorn --workers 2 --preload --bind 0.0.0.0:8000 web:app
    depends_on:
      migrate: { condition: service_completed_successfully }
      queue: { condition: service_healthy }
    restart: unless-stopped

  worker:
    <<: *python
    command: ["/app/worker.py"]
    depends_on:
      migrate: { condition: service_completed_successfully }
      queue: { condition: service_healthy }
    restart: unless-stopped

  proxy:
    image: nginx:1.22
    command: nginx -e stderr -c /app/nginx.conf
    volumes: ["./app:/app:ro"]
    ports: ["127.0.0.1:8080:8080"]
    depends_on: [web]
    restart: always

  driver:
    <<: *python
    command: ["/app/driver.py"]
    depends_on: [proxy, worker]
    # No fault crashes or pauses this service. The run ends when it exits, and it must exit with 0.
    x-seedbed: { driver: true }

volumes:
  db-data:
  queue-data:

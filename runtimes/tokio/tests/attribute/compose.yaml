services:
  cache:
    image: redis:7
    command: redis-server --dir /data --protected-mode no --appendonly yes --appendfsync ${FSYNC:-always}
    volumes: [/data]
    healthcheck:
      test: redis-cli ping
    x-seedbed: { root: host }

  # The test takes the place of this service, so it needs no image.
  app:
    build: .
    privileged: true
    depends_on: [cache]

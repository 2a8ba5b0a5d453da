# The previous release of the shop, for `seedbed test --upgrade-from old.yaml`.
# A real project would name its old images here. This one keeps both versions in the same files.
name: orders

x-seedbed: { root: host }

x-old: &old
  environment: { SHOP_VERSION: 1 }

services:
  db: { extends: { file: compose.yaml, service: db } }
  queue: { extends: { file: compose.yaml, service: queue } }
  proxy: { extends: { file: compose.yaml, service: proxy } }
  migrate: { <<: *old, extends: { file: compose.yaml, service: migrate } }
  web: { <<: *old, extends: { file: compose.yaml, service: web } }
  worker: { <<: *old, extends: { file: compose.yaml, service: worker } }

volumes:
  db-data:
  queue-data:

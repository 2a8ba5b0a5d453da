# The cluster of compose.yaml with an older etcd, such as `etcd=3.3` of conda-forge.
name: etcd

x-seedbed: { root: host }

x-old: &old
  volumes: ["${OLD_ETCD:?name the program of etcd 3.3}:/usr/local/sbin/etcd:ro"]

services:
  one: { <<: *old, extends: { file: compose.yaml, service: one } }
  two: { <<: *old, extends: { file: compose.yaml, service: two } }
  three: { <<: *old, extends: { file: compose.yaml, service: three } }

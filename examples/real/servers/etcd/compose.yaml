# Three etcd servers stay linearizable during faults. With SERIALIZABLE=true they do not.
#
#   seedbed test --trust
#   OLD_ETCD=/path/to/etcd-3.3 seedbed test --trust --upgrade-from old.yaml
name: etcd

x-seedbed:
  root: host
  seeds: 10
  workload: lin-kv
  faults: { during: 12s }

x-etcd: &etcd
  image: quay.io/coreos/etcd:v3.4.23
  command: sh -c 'exec etcd --name=$$(hostname) --initial-advertise-peer-urls=http://$$(hostname):2380'
  environment:
    ETCD_DATA_DIR: /data/etcd
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_ADVERTISE_CLIENT_URLS: http://localhost:2379
    ETCD_INITIAL_CLUSTER: one=http://one:2380,two=http://two:2380,three=http://three:2380
  volumes: [/data]
  restart: always
  x-seedbed:
    log:
      ready: ready to serve client requests
      leader: became leader at term (?<term>\d+)
      follower: became (follower|candidate)
    client:
      http: localhost:2379
      requests:
        read:
          path: /v3beta/kv/range
          body: '{"key": "{{ key | b64encode }}", "serializable": ${SERIALIZABLE:-false} }'
          outcomes:
            - { if: status == 200 and json.kvs, ok: { value: "{{ json.kvs[0].value | b64decode | int }}" } }
            - { if: status == 200, error: missing }
        write:
          path: /v3beta/kv/put
          body: { key: "{{ key | b64encode }}", value: "{{ value | b64encode }}" }
          outcomes: [{ if: status == 200, ok: {} }]
        cas:
          path: /v3beta/kv/txn
          body:
            compare: [{ key: "{{ key | b64encode }}", target: VALUE, value: "{{ from | b64encode }}" }]
            success: [{ request_put: { key: "{{ key | b64encode }}", value: "{{ to | b64encode }}" } }]
          outcomes:
            - { if: status == 200 and json.succeeded, ok: {} }
            - { if: status == 200, error: mismatch }

services:
  one: { <<: *etcd, hostname: one }
  two: { <<: *etcd, hostname: two }
  three: { <<: *etcd, hostname: three }

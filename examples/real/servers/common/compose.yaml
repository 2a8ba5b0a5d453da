# One server of each common kind. Each profile is the name of a package of Debian 12:
#
#     seedbed test --profile haproxy --trust
#
# The driver checks only that the server answers again after the faults.
name: common
x-seedbed: { root: host, seeds: 4, faults: { during: 5s } }

x-server: &server
  restart: always
  networks: { default: { aliases: [server] } }

services:
  apache2:
    <<: *server
    profiles: [apache2]
    command: sh -c '. /etc/apache2/envvars; mkdir /run/apache2 /run/lock; exec apache2 -DFOREGROUND'
    tmpfs: /run

  haproxy:
    <<: *server
    profiles: [haproxy]
    command: haproxy -W -db -f /haproxy
    configs: [haproxy]

  mariadb:
    <<: *server
    profiles: [mariadb-server]
    command: mariadbd --no-defaults --user=mysql --datadir=/data --skip-grant-tables
    volumes: [/data]
    tmpfs: /run/mysqld
    x-seedbed: { setup: mariadb-install-db --no-defaults --user=mysql --datadir=/data }

  memcached:
    <<: *server
    profiles: [memcached]
    command: memcached --user=nobody

  nats:
    <<: *server
    profiles: [nats-server]
    command: nats-server --jetstream --store_dir /data

  prometheus:
    <<: *server
    profiles: [prometheus]
    command: prometheus --storage.tsdb.path=/data --web.listen-address=:80

  redis:
    <<: *server
    profiles: [redis-server]
    command: redis-server --appendonly yes --protected-mode no

  tomcat:
    <<: *server
    profiles: [tomcat10]
    command: /usr/share/tomcat10/bin/catalina.sh run
    environment: { CATALINA_BASE: /var/lib/tomcat10, CATALINA_TMPDIR: /tmp }
    tmpfs: [/etc/tomcat10, /var/cache/tomcat10, /var/log/tomcat10]
    configs: [{ source: tomcat, target: /etc/tomcat10/server.xml }]

  driver:
    command: /usr/bin/python3 -S /driver.py
    volumes: ["./driver.py:/driver.py:ro"]
    x-seedbed: { driver: true }

configs:
  haproxy:
    content: |
      frontend web
        mode http
        timeout client 5s
        bind :80
        http-request return status 200
  tomcat:
    content: |
      <Server><Service name="Catalina">
        <Connector port="80"/>
        <Engine name="Catalina" defaultHost="localhost"><Host name="localhost"/></Engine>
      </Service></Server>

# Three regions on one machine, each with a godwit node and an etcd member.
#   docker build -t godwit ../.. && docker compose up --wait
# See docs/guides/deployment.md.
name: godwit

x-confined: &confined
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-godwit: &godwit
  <<: *confined
  image: ${GODWIT_IMAGE:-godwit}
  tmpfs: [/tmp]

x-node: &node
  <<: *godwit
  restart: unless-stopped
  stop_grace_period: 60s # longer than `drain_timeout`
  networks: [default, etcd]
  depends_on:
    init: { condition: service_completed_successfully }
    etcd-sgp1: { condition: service_started }
    etcd-nyc3: { condition: service_started }
    etcd-fra1: { condition: service_started }

x-etcd: &etcd
  <<: *confined
  image: quay.io/coreos/etcd:v3.5.21
  restart: unless-stopped
  networks: [etcd]
  command:
    - etcd
    - --data-dir=/var/lib/etcd/data
    - --auto-compaction-retention=1h
    - --listen-client-urls=http://0.0.0.0:2379
    - --listen-peer-urls=http://0.0.0.0:2380
    - --initial-cluster=sgp1=http://etcd-sgp1:2380,nyc3=http://etcd-nyc3:2380,fra1=http://etcd-fra1:2380

services:
  # Generates the config, the certificates and the secrets on the first start.
  init:
    <<: *godwit
    network_mode: none
    healthcheck: { disable: true }
    volumes: ["config:/etc/godwit"]
    entrypoint: [sh, -c]
    command:
      - >-
        test -e /etc/godwit/godwit.toml ||
        godwit init --config /etc/godwit/godwit.toml --data-dir /var/lib/godwit/data
        --nodes sgp1=sgp1,nyc3=nyc3,fra1=fra1 --listen 0.0.0.0:9000 --api-listen 0.0.0.0:7070
        --etcd http://etcd-sgp1:2379,http://etcd-nyc3:2379,http://etcd-fra1:2379
        /var/lib/godwit/objects

  sgp1:
    <<: *node
    environment: { GODWIT_NODE: sgp1 }
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:7070:7070"]
    volumes: ["config:/etc/godwit:ro", "sgp1:/var/lib/godwit"]
  etcd-sgp1:
    <<: *etcd
    environment:
      ETCD_NAME: sgp1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-sgp1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-sgp1:2380
    volumes: ["etcd-sgp1:/var/lib/etcd"]

  nyc3:
    <<: *node
    environment: { GODWIT_NODE: nyc3 }
    ports: ["127.0.0.1:9100:9000", "127.0.0.1:7170:7070"]
    volumes: ["config:/etc/godwit:ro", "nyc3:/var/lib/godwit"]
  etcd-nyc3:
    <<: *etcd
    environment:
      ETCD_NAME: nyc3
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-nyc3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-nyc3:2380
    volumes: ["etcd-nyc3:/var/lib/etcd"]

  fra1:
    <<: *node
    environment: { GODWIT_NODE: fra1 }
    ports: ["127.0.0.1:9200:9000", "127.0.0.1:7270:7070"]
    volumes: ["config:/etc/godwit:ro", "fra1:/var/lib/godwit"]
  etcd-fra1:
    <<: *etcd
    environment:
      ETCD_NAME: fra1
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd-fra1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd-fra1:2380
    volumes: ["etcd-fra1:/var/lib/etcd"]

networks:
  # etcd has no authentication here, so its network has no route to other machines.
  etcd: { internal: true }

volumes:
  config:
  sgp1:
  nyc3:
  fra1:
  etcd-sgp1:
  etcd-nyc3:
  etcd-fra1:

# Three members on one machine. Build the image with Containerfile, and then run:
#
#     echo PEER_SECRET=$(openssl rand -hex 32) > .env
#     echo ROOT_PASSWORD=$(openssl rand -hex 16) >> .env
#     docker compose up --detach
#
# Clients log in as root. After the first start, add CLUSTER_ID=… to .env, with the ID that `kvorum
# status` shows, so that the members never form another cluster. Give each cluster its own secret.
#
# A member whose volume is deleted replaces itself. See docs/operate/cluster.md.
x-member: &member
  image: kvorum
  restart: unless-stopped
  stop_grace_period: 30s
  command:
    - serve
    - --data-dir=data
    - --listen-client-urls=http://0.0.0.0:2379
    - --listen-peer-urls=http://0.0.0.0:2380
    - --peers=http://a:2380,http://b:2380,http://c:2380
    - --expected-cluster-id=${CLUSTER_ID:-}
    - --auth-root-password-file=/run/secrets/root-password
  # A member keeps its keys and their history in memory, up to its quota of 2 GiB, so it can grow
  # to 3.3 GiB. To stay within this reservation, add --quota-backend-bytes=67108864.
  # See "Memory" in docs/hosts/embedding.md.
  mem_reservation: 512m
  secrets: [root-password]

services:
  a:
    <<: *member
    environment:
      ETCD_NAME: a
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://a:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:2379
      ETCD_PEER_SECRET: ${PEER_SECRET:?}
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["a:/var/lib/kvorum"]
  b:
    <<: *member
    environment:
      ETCD_NAME: b
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://b:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:2389
      ETCD_PEER_SECRET: ${PEER_SECRET:?}
    ports: ["127.0.0.1:2389:2379"]
    volumes: ["b:/var/lib/kvorum"]
  c:
    <<: *member
    environment:
      ETCD_NAME: c
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://c:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:2399
      ETCD_PEER_SECRET: ${PEER_SECRET:?}
    ports: ["127.0.0.1:2399:2379"]
    volumes: ["c:/var/lib/kvorum"]

secrets:
  root-password:
    environment: ROOT_PASSWORD

volumes:
  a:
  b:
  c:

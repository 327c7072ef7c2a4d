# Configures one Kvorum member: `kvorum serve --config-file kvorum.yaml`.
#
# Each key is a flag; `kvorum serve --help` lists them. With a configuration file, other flags and
# ETCD_* variables have no effect: etcd's are ignored, and Kvorum's own are refused. Durations are in
# nanoseconds, as in etcd.

# ---- Member ----

# Must match this member's entry in `initial-cluster`.
name: a

# Back it up with the setting `backup` below, not by copying files.
data-dir: /var/lib/kvorum

# file or deno-kv. Default: the format of the existing data, or file for a new directory.
# storage: file

# ---- Network ----

# The client URL to listen on, and the one to advertise.
listen-client-urls: http://127.0.0.1:2379
advertise-client-urls: http://127.0.0.1:2379

# The same for peers. Without TLS, allow only other members to reach this port.
listen-peer-urls: http://127.0.0.1:2380
initial-advertise-peer-urls: http://127.0.0.1:2380

# Browser origins allowed to call the API. Default: none.
# cors: https://shop.example

# ---- Cluster bootstrap ----

# For members that form and heal their cluster automatically, replace `initial-cluster` and
# `initial-cluster-state` with `peers` and `peer-secret-file`. After the first start, also set
# `expected-cluster-id` to the ID that `kvorum status` shows. See docs/operate/cluster.md.

# The initial members; use the same list on each. Read only at the first start.
initial-cluster: a=http://127.0.0.1:2380
# initial-cluster: a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380

# Use a different token for each cluster, so that members cannot join the wrong one.
initial-cluster-token: kvorum

# Use `existing` to join a running cluster after `kvorum member add`.
initial-cluster-state: new

# ---- Retention ----

# By default the member compacts its history automatically. A retention turns that off: the member
# then keeps that much history, such as one hour, and puts fail while it fills the quota.
# auto-compaction-retention: 1h

# The store size in bytes at which puts are rejected. 0 means 2 GiB.
quota-backend-bytes: 0

# ---- Backups ----

# A directory or s3://BUCKET/PREFIX for hourly backups. See docs/operate/backup.md.
# backup: /var/lib/kvorum-backups

# The age public key for which backups are encrypted.
# backup-recipient: age1...

# ---- Authentication ----

# Creates the user root, and enables authentication before the member serves clients. Without
# authentication, a client URL beyond loopback refuses clients, unless you set
# `allow-unauthenticated: true`.
# auth-root-password-file: /etc/kvorum/root-password

# ---- TLS ----

# Needs https in `listen-client-urls`. With trusted-ca-file, clients must present a certificate.
client-transport-security:
# cert-file: /etc/kvorum/server.crt
# key-file: /etc/kvorum/server.key
# trusted-ca-file: /etc/kvorum/ca.crt

# Needs https in `listen-peer-urls`, `initial-advertise-peer-urls` and `initial-cluster`.
peer-transport-security:
# cert-file: /etc/kvorum/peer.crt
# key-file: /etc/kvorum/peer.key
# trusted-ca-file: /etc/kvorum/ca.crt

# ---- Logging ----

# Levels: debug, info, warn, error. Outputs: stderr, stdout or file paths.
log-level: info
log-outputs: [stderr]

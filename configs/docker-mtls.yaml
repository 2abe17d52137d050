# The nodes of docker-compose.yml. --id selects one of the three initial members; any other node
# joins them. The compose service `certs` copies each node's certificate from ./gen.sh certs to the
# paths below.
listen:
  client: ":3000"
  raft: ":4000"
redis:
  listen: ":6379"
cluster:
  genesis:
    - { id: cashe0, client: "cashe0:3000", raft: "cashe0:4000" }
    - { id: cashe1, client: "cashe1:3000", raft: "cashe1:4000" }
    - { id: cashe2, client: "cashe2:3000", raft: "cashe2:4000" }
  replication_factor: 3
  auto_split: "on"
tls:
  cert: /run/cashe/tls/node.crt
  key: /run/cashe/tls/node.key
  ca: /run/cashe/tls/ca.crt
  client_auth: require
cache:
  # This fits the memory limit in docker-compose.yml; see docs/operating/sizing.md.
  max_bytes: 256MiB

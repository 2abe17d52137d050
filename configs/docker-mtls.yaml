# The nodes of docker-compose.yml: three founders by host name, and any further node joins them.
# --id says which one a process is. Certificates are those of ./gen.sh certs; the service `certs`
# of the compose file puts each node's own pair at these paths.
listen:
  client: ":3000"
  raft: ":4000"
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
  # What fits into the memory that docker-compose.yml allows a node: docs/operations.md, "Sizing".
  capacity: 1000000
  max_bytes: 256MiB
  eviction: lru

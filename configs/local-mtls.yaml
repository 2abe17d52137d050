# Three initial members on one machine, with mutual TLS: clients need a certificate from the CA.
# Run ./gen.sh certs, then start the nodes in any order:
#   npx cashe --config=configs/local-mtls.yaml --id=cashe0
#   npx cashe --config=configs/local-mtls.yaml --id=cashe1
#   npx cashe --config=configs/local-mtls.yaml --id=cashe2
# Check the cluster:
#   npx cashe status --tls-ca=certs/ca.crt --tls-cert=certs/admin.crt --tls-key=certs/admin.key
cluster:
  genesis:
    - { id: cashe0, client: "localhost:3000", raft: "localhost:4000" }
    - { id: cashe1, client: "localhost:3001", raft: "localhost:4001" }
    - { id: cashe2, client: "localhost:3002", raft: "localhost:4002" }
  replication_factor: 3
tls:
  # Each node has its own certificate; <id> is replaced by the node id.
  cert: certs/<id>.crt
  key: certs/<id>.key
  ca: certs/ca.crt
  client_auth: require

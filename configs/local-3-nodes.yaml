# Three initial members on one machine. Start each with this file, in any order:
#   npx cashe --config=configs/local-3-nodes.yaml --id=raft0
#   npx cashe --config=configs/local-3-nodes.yaml --id=raft1
#   npx cashe --config=configs/local-3-nodes.yaml --id=raft2
# A node that is not in the list joins them:
#   npx cashe --config=configs/local-3-nodes.yaml --id=raft3 --listenaddr=:3003 --raftaddr=:4003
# All initial members need the same list.
cluster:
  genesis:
    - { id: raft0, client: "127.0.0.1:3000", raft: "127.0.0.1:4000" }
    - { id: raft1, client: "127.0.0.1:3001", raft: "127.0.0.1:4001" }
    - { id: raft2, client: "127.0.0.1:3002", raft: "127.0.0.1:4002" }
  replication_factor: 3
cache:
  max_bytes: 256MiB

# Every option of a node, printed by `cashe config example`. What has a default states it here;
# the rest is commented out. Flags win over the environment, and that over this file. Unknown
# keys are refused.

node:
  # --id, CASHE_NODE_ID: name of this node in the cluster, 1 to 64 of A-Z a-z 0-9 . _ -.
  id: raft0
  # --data-dir, CASHE_NODE_DATA_DIR: where the node keeps its log and snapshots, relative to the
  # working directory; one directory for one node. Default: ./data/<id>.
  # data_dir: ./data/raft0
  # --zone, CASHE_NODE_ZONE: where the node stands, such as a data centre or a rack: replicas and
  # votes of a group go to different zones while they can; at most 64 printable characters.
  # Default: none.
  # zone: eu-west-1a
  # --leave-on-exit, CASHE_NODE_LEAVE_ON_EXIT: leave the cluster when stopped by a signal;
  # otherwise a stopped node stays a member and catches up when it is started again.
  leave_on_exit: false
  # --rejoin, CASHE_NODE_REJOIN: start although this node was removed from its cluster: ask to be
  # admitted again.
  rejoin: false
  # --drain-ms, CASHE_NODE_DRAIN_MS: a graceful stop takes this long at most, 0 to 600000.
  drain_ms: 10000

listen:
  # CASHE_LISTEN_HOST: the host of every address below, and of REST and metrics, that states only
  # a port. Default: loopback, or every interface with TLS or --insecure.
  # host: 127.0.0.1
  # --listenaddr, CASHE_LISTEN_CLIENT: where clients connect; without a host: loopback, or every
  # interface with TLS or --insecure; port 0 takes any free port. Default: :3000, or the port of
  # its own entry for a founder.
  # client: ":3000"
  # --raftaddr, CASHE_LISTEN_RAFT: where the other nodes connect; the host as for --listenaddr.
  # Default: :4000, or the port of its own entry for a founder.
  # raft: ":4000"
  # --advertise-addr, CASHE_LISTEN_ADVERTISE_CLIENT: the client address that others are told.
  # Default: the listen host; without one 127.0.0.1 on loopback, else the local address of the
  # connection to the join address or a founder, else the host name.
  # advertise_client: "127.0.0.1:3000"
  # --advertise-raft-addr, CASHE_LISTEN_ADVERTISE_RAFT: the peer address that others are told.
  # Default: as --advertise-addr.
  # advertise_raft: "127.0.0.1:4000"
  # --insecure, CASHE_LISTEN_INSECURE: serve without TLS beyond this machine: whoever reaches the
  # ports may read and write; every start says so in the log.
  insecure: false

cluster:
  # CASHE_CLUSTER_GENESIS: the founding nodes, the same list on each, { id, client, raft } and
  # where REST is served rest; --id says which one a process is. They form one cluster whatever
  # the order of their starts; a node that is not named joins through any founder that answers.
  # Read at the first start only. Default: none.
  # genesis:
  #   - { id: raft0, client: "127.0.0.1:3000", raft: "127.0.0.1:4000" }
  #   - { id: raft1, client: "127.0.0.1:3001", raft: "127.0.0.1:4001" }
  #   - { id: raft2, client: "127.0.0.1:3002", raft: "127.0.0.1:4002" }
  # --leaderaddr, CASHE_CLUSTER_JOIN_ADDR: join the cluster of this node (client address of any
  # member); retried until admitted. Later it is asked for peers that have moved. A founder that
  # has it joins and never bootstraps. Default: none: without founders, found a one-node cluster.
  # join_addr: "127.0.0.1:3001"
  # --groups, CASHE_CLUSTER_GROUPS: groups that a new cluster deals its keys to, each with a
  # leader of its own; more than one pays when one node is too little for all writes or all keys.
  # Read when the cluster is founded only; every founder states the same. A cluster that grows
  # splits its groups by itself.
  groups: 1
  # --wait-for-join, CASHE_CLUSTER_WAIT_FOR_JOIN: start blank and wait until a member adds this
  # node, instead of founding or joining.
  wait_for_join: false
  # --peer-route, CASHE_CLUSTER_PEER_ROUTES: dial that node here instead of at its peer address
  # (NAT, proxies). Default: none.
  # peer_routes: { raft1: "127.0.0.1:4001" }
  # --replication-factor, CASHE_CLUSTER_REPLICATION_FACTOR: voters aimed for, 1 to 9; the largest
  # odd number that the members allow is used, further members are spares; replicated: stated when
  # the cluster is founded.
  replication_factor: 3
  # --auto-split, CASHE_CLUSTER_AUTO_SPLIT: whether shards split when there are more nodes than
  # the replication factor: on, off, or auto, which holds the first split once an SDK too old to
  # follow it has connected; replicated: stated when the cluster is founded.
  auto_split: auto
  # CASHE_CLUSTER_REPAIR_AFTER_MS: a node that answers nothing for so long leaves for good, as by
  # cashe leave, and others take over what it had; only while most nodes answer and enough are
  # left. From 60000; replicated: stated when the cluster is founded.
  repair_after_ms: none

cache:
  # --capacity, CASHE_CACHE_CAPACITY: entries that one node keeps at most, so more nodes than
  # copies hold more; 0 or none: no limit but that of bytes; replicated: stated when the cluster
  # is founded.
  capacity: none
  # --max-bytes, CASHE_CACHE_MAX_BYTES: memory that one node gives to entries, such as 268435456
  # or 256MiB, so more nodes than copies hold more; replicated: stated when the cluster is
  # founded. Default: what the memory of every founder has room for.
  # max_bytes: 256MiB
  # --max-value-bytes, CASHE_CACHE_MAX_VALUE_BYTES: size limit of one value, from 1KiB to 8MiB;
  # cannot be changed after bootstrap; replicated: stated when the cluster is founded.
  max_value_bytes: 1MiB
  # --eviction, CASHE_CACHE_EVICTION: when full: lru (least recently used keys go) or noeviction
  # (writes are refused); replicated: stated when the cluster is founded.
  eviction: lru
  # --default-ttl, CASHE_CACHE_DEFAULT_TTL_MS: time to live of entries that are set without one; 0
  # or none: they do not expire; replicated: stated when the cluster is founded.
  default_ttl_ms: none
  # --ttl-after-restart, CASHE_CACHE_TTL_AFTER_RESTART: after a restart of all nodes: continue
  # (TTLs count the downtime, by the wall clock) or reset (they start again at full length, as
  # those of locks always do); replicated: stated when the cluster is founded.
  ttl_after_restart: continue
  # CASHE_CACHE_ENTRY_BYTES: what an entry counts beside key and value; 28 more with a time to
  # live; replicated: stated when the cluster is founded.
  entry_bytes: 72
  # --reads, CASHE_CACHE_READS: quorum (a majority confirms each read) or lease (faster; it relies
  # on clocks); replicated: stated when the cluster is founded.
  reads: quorum

tls:
  # --tls-cert, CASHE_TLS_CERT: PEM certificate of this node, with its chain; turns TLS on, on
  # every port. <id> in the path stands for the node id. Default: none: no TLS.
  # cert: ./certs/cashe0.crt
  # --tls-key, CASHE_TLS_KEY: PEM private key of the certificate; <id> stands for the node id.
  # Default: none.
  # key: ./certs/cashe0.key
  # --tls-ca, CASHE_TLS_CA: PEM certificates of the CA that signs nodes, clients and admins,
  # including its root. Default: none.
  # ca: ./certs/ca.crt
  # --tls-crl, CASHE_TLS_CRL: PEM revocation lists of the CA: certificates in them are refused on
  # every port. Default: none.
  # crl: ./certs/ca.crl
  # --client-auth, CASHE_TLS_CLIENT_AUTH: client certificates on the client port: none, request
  # (taken when there is one) or require; peers always show theirs. Default: require, with TLS.
  # client_auth: require

access:
  # CASHE_ACCESS_ROLES: rights by name, each { name, grants: [{ verb, prefix }] }; verbs: read,
  # write, admin; replicated: stated when the cluster is founded.
  # roles: [{ name: app, grants: [{ verb: read, prefix: "" }, { verb: write, prefix: "app:" }] }]
  # CASHE_ACCESS_BINDINGS: who has which role, each { principal, role }: client/app, token/ci,
  # client/*, anonymous; replicated: stated when the cluster is founded.
  # bindings: [{ principal: client/app, role: app }]
  # CASHE_ACCESS_TOKENS: bearer tokens, each { name, sha256 }: the SHA-256 of the token in hex,
  # never the token; replicated: stated when the cluster is founded.
  # tokens: [{ name: ci, sha256: "<64 of 0-9 a-f>" }]
  # CASHE_ACCESS_AUDIT: what the audit log of this node (not replicated) has; denials: those and
  # changes of the cluster; all: reads and writes, too; none: nothing.
  audit: denials
  # --audit-file, CASHE_ACCESS_AUDIT_FILE: the audit log stands in this file alone; `<id>` in its
  # name is the id of the node. Default: where the log is.
  # audit_file: ./logs/raft0.audit

http:
  # --restaddr, CASHE_HTTP_REST: serve REST here; the host as for --listenaddr. Default: none: no
  # REST; for a founder the port of `rest` in its own entry.
  # rest: ":8080"
  # --metricsaddr, CASHE_HTTP_METRICS: serve health and metrics here, without asking for
  # certificates. Default: the REST port.
  # metrics: ":9090"
  # --http-client-auth, CASHE_HTTP_CLIENT_AUTH: client certificates on the REST port: none,
  # request or require. Default: as --client-auth.
  # client_auth: require
  # --compat, CASHE_HTTP_COMPAT: serve the REST routes of raft-cache, minicacher and minicache
  # too.
  compat: false
  # --http-allowed-host, CASHE_HTTP_ALLOWED_HOSTS: names accepted in the Host header in addition
  # to local names and IP addresses; with TLS or --insecure, any name is accepted unless this is
  # set.
  allowed_hosts: []
  # --http-trusted-origin, CASHE_HTTP_TRUSTED_ORIGINS: web origins whose pages may send requests;
  # other cross-origin requests get 403.
  trusted_origins: []

raft:
  # CASHE_RAFT_TICK_MS: the unit of Raft time; the other times are multiples of it, the same on
  # every node.
  tick_ms: 10
  # CASHE_RAFT_HEARTBEAT_MS: a leader that has nothing else to send is heard this often.
  heartbeat_ms: 40
  # CASHE_RAFT_STICKINESS_MS: a follower that heard its leader within this time votes for nobody
  # else; at least two heartbeats.
  stickiness_ms: 160
  # CASHE_RAFT_ELECTION_MS_MIN: silence of the leader after which a follower campaigns, at least;
  # not below stickiness.
  election_ms_min: 200
  # CASHE_RAFT_ELECTION_MS_MAX: the same at most, a heartbeat or more above the least; each time
  # is drawn between them.
  election_ms_max: 320
  # CASHE_RAFT_ELECTION_MS_LIMIT: what election_ms_max may grow to while a busy machine or network
  # makes living nodes late; at or below it: it does not grow.
  election_ms_limit: 2000
  # CASHE_RAFT_SLOW_SYNC_MS: a write that waits this long for its sync makes the node hand
  # leadership over.
  slow_sync_ms: 1000
  # CASHE_RAFT_SPARE_MESSAGES_MAX: messages per tick for a follower that no majority needs, the
  # rest go together; with 1000 no call waits for a follower that stumbles, and all cost more.
  spare_messages_max: 2
  # CASHE_RAFT_PROPOSAL_BYTES_MAX: write batches waiting to be proposed; beyond it they are
  # refused as BUSY.
  proposal_bytes_max: 32MiB
  # CASHE_RAFT_TAIL_BYTES_MAX: newest log entries kept in memory for followers; at least
  # proposal_bytes_max and one largest entry.
  tail_bytes_max: 64MiB
  # CASHE_RAFT_SNAPSHOT_BYTES: log since the last snapshot that triggers the next; the last one’s
  # size if larger.
  snapshot_bytes: 256MiB
  # CASHE_RAFT_FOLLOWER_LOG_BYTES_MAX: log kept on disk for followers that are behind; beyond it,
  # or half of wal_bytes_max, they get a snapshot.
  follower_log_bytes_max: 2GiB
  # CASHE_RAFT_SEGMENT_BYTES: size of one file of the log, prepared ahead; a multiple of 4096.
  segment_bytes: 64MiB
  # CASHE_RAFT_WAL_BYTES_MAX: log on disk; when it is full and nothing may go, writes wait.
  wal_bytes_max: 4GiB

limits:
  # CASHE_LIMITS_CONNECTIONS_MAX: client connections per listen address; more are refused.
  connections_max: 10000
  # CASHE_LIMITS_CALLS_PER_CONNECTION_MAX: calls in flight on one connection; more wait at the
  # client.
  calls_per_connection_max: 1024
  # CASHE_LIMITS_UNARY_CALLS_MAX: calls in flight on this node that are no stream; more are
  # RESOURCE_EXHAUSTED.
  unary_calls_max: 10000
  # CASHE_LIMITS_SESSION_STREAMS_MAX: Session streams, one per SDK client and connection; more are
  # RESOURCE_EXHAUSTED.
  session_streams_max: 4096
  # CASHE_LIMITS_WATCH_STREAMS_MAX: streams of Watch, of topology, health and reflection, each;
  # more are RESOURCE_EXHAUSTED.
  watch_streams_max: 1024
  # CASHE_LIMITS_PRINCIPALS_MAX: principals whose calls without a session run here at a time; more
  # are RESOURCE_EXHAUSTED.
  principals_max: 1024
  # CASHE_LIMITS_STREAM_BATCHES_MAX: batches in flight granted to each Session stream; more end
  # the stream.
  stream_batches_max: 256
  # CASHE_LIMITS_STREAM_BYTES_MAX: bytes of ops in flight granted to each Session stream; more end
  # the stream.
  stream_bytes_max: 16MiB
  # CASHE_LIMITS_TOTAL_BYTES_MAX: bytes of ops in flight over all streams; beyond it batches are
  # refused as BUSY.
  total_bytes_max: 512MiB
  # CASHE_LIMITS_OUTPUT_STALL_MS: a client that takes none of its answers for this long loses its
  # stream.
  output_stall_ms: 30000
  # CASHE_LIMITS_CONNECTION_IDLE_MS: a connection without calls is closed after this time.
  connection_idle_ms: 300000
  # CASHE_LIMITS_CALL_DEADLINE_MS: deadline of a call that states none.
  call_deadline_ms: 5000
  # CASHE_LIMITS_CALL_DEADLINE_MS_MAX: a longer deadline of a call is cut to this.
  call_deadline_ms_max: 60000
  # CASHE_LIMITS_HANDSHAKES_IN_FLIGHT_MAX: TLS handshakes under way per port; more connections are
  # closed.
  handshakes_in_flight_max: 512
  # CASHE_LIMITS_HANDSHAKES_PER_SECOND_MAX: TLS handshakes begun per second in the long run; each
  # takes about a millisecond of the loop.
  handshakes_per_second_max: 200
  # CASHE_LIMITS_HANDSHAKE_MS_MAX: a connection whose TLS handshake takes longer is closed.
  handshake_ms_max: 5000
  # CASHE_LIMITS_CONNECTION_AGE_MS: with TLS: a connection ends at this age, so that none outlives
  # its certificate for long.
  connection_age_ms: 3600000
  # CASHE_LIMITS_STREAMS_MAX: calls and streams on the client port over all connections; more are
  # RESOURCE_EXHAUSTED.
  streams_max: 20000
  # CASHE_LIMITS_CONNECTION_BYTES_MAX: bytes held for one connection in both directions; beyond it
  # its streams end.
  connection_bytes_max: 256MiB
  # CASHE_LIMITS_HELD_BYTES_MAX: the same over all connections.
  held_bytes_max: 1GiB

logging:
  # --log-level, CASHE_LOGGING_LEVEL: least severe level logged: error, warn, info or debug.
  level: info
  # --log-format, CASHE_LOGGING_JSON: true or json: one JSON object per line; false or pretty:
  # text for people. Default: false on a terminal, else true.
  # json: true
  # --log-file, CASHE_LOGGING_FILE: log into this file instead of standard error; `<id>` in its
  # name is the id of the node. Default: standard error.
  # file: ./logs/raft0.log
  # CASHE_LOGGING_ERROR_FILE: errors stand in this file too. Default: none.
  # error_file: ./logs/raft0.err
  # CASHE_LOGGING_FILE_BYTES_MAX: a log file that has become this large is put aside and a new one
  # begun.
  file_bytes_max: 64MiB
  # CASHE_LOGGING_FILES_MAX: files kept per log, the current one included; the oldest goes.
  files_max: 5

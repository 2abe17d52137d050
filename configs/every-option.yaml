# Every node option, printed by `cashe config example`. Options with a default show that value;
# the rest are commented out. Flags override the environment, which overrides this file.
# Unknown keys are rejected. A replicated option belongs to the whole cluster: a node applies
# it at the bootstrap, and when it has changed since its previous start.

node:
  # --id, CASHE_NODE_ID: name of this node in the cluster, 1 to 64 of A-Z a-z 0-9 . _ -.
  id: raft0
  # --data-dir, CASHE_NODE_DATA_DIR: where the node keeps its log and snapshots, relative to the
  # working directory; each node needs its own. Default: ./data/<id>.
  # data_dir: ./data/raft0
  # --zone, CASHE_NODE_ZONE: the node's failure domain, such as a data center or rack; a shard's
  # replicas and voters are spread across zones where possible; at most 64 printable characters.
  # Default: none.
  # zone: eu-west-1a
  # --memory-bytes, CASHE_NODE_MEMORY_BYTES: the memory that the node's process may use, at least
  # 256MiB; the cache and the buffers are sized from it as from the limit of a container. Default:
  # the lowest limit of its cgroups, or the machine's RAM.
  # memory_bytes: 1.5GiB
  # --io-threads, CASHE_NODE_IO_THREADS: threads for the sockets, TLS and HTTP/2 of gRPC and Redis
  # clients, 0 to 64 or auto, which starts none with fewer than four CPUs. Default: 0.
  # io_threads: auto
  # --leave-on-exit, CASHE_NODE_LEAVE_ON_EXIT: leave the cluster when stopped by a signal;
  # otherwise a stopped node stays a member and catches up when it is started again.
  leave_on_exit: false
  # --rejoin, CASHE_NODE_REJOIN: let a node that was removed from its cluster start and ask to
  # join again.
  rejoin: false
  # --ignore-idempotency-keys, CASHE_NODE_IGNORE_IDEMPOTENCY_KEYS: calls whose idempotency key has
  # no effect: none, rest or all. Default: none.
  # ignore_idempotency_keys: rest
  # --cut-off-calls, CASHE_NODE_CUT_OFF_CALLS: repeatable gRPC calls on a node that reaches no
  # leader: fail, wait for their deadlines, or auto (fail if the client can use another node).
  # Default: auto.
  # cut_off_calls: fail
  # --drain-ms, CASHE_NODE_DRAIN_MS: time limit for a graceful shutdown, 0 to 600000.
  drain_ms: 10000

listen:
  # CASHE_LISTEN_HOST: default host for the client, Raft, REST and metrics addresses that give
  # only a port. Default: loopback, or every interface with TLS or --insecure.
  # host: 127.0.0.1
  # --listenaddr, CASHE_LISTEN_CLIENT: where clients connect; without a host: loopback, or every
  # interface with TLS or --insecure; port 0 takes any free port. Default: :3000, or the port in
  # this node's cluster.genesis entry.
  # client: ":3000"
  # --raftaddr, CASHE_LISTEN_RAFT: where the other nodes connect; the host defaults as for
  # --listenaddr. Default: :4000, or the port in this node's cluster.genesis entry.
  # raft: ":4000"
  # --advertise-addr, CASHE_LISTEN_ADVERTISE_CLIENT: the client address advertised to clients and
  # other nodes. Default: the listen host; without one 127.0.0.1 on loopback, else the local
  # address of the connection to the join address or an initial member, else the host name.
  # advertise_client: "127.0.0.1:3000"
  # --advertise-raft-addr, CASHE_LISTEN_ADVERTISE_RAFT: the Raft address advertised to other
  # nodes. Default: as --advertise-addr.
  # advertise_raft: "127.0.0.1:4000"
  # --insecure, CASHE_LISTEN_INSECURE: allow non-loopback addresses without TLS, so anyone who can
  # reach the ports can read and write; logs a warning at every start.
  insecure: false

cluster:
  # CASHE_CLUSTER_GENESIS: the initial members, each { id, client, raft } and optionally rest. Use
  # the same list on every node; --id selects the entry. The nodes can start in any order and
  # bootstrap one cluster. A node that is not listed joins through any of them. The list defines
  # the membership only at the first start. Default: none.
  # genesis:
  #   - { id: raft0, client: "127.0.0.1:3000", raft: "127.0.0.1:4000" }
  #   - { id: raft1, client: "127.0.0.1:3001", raft: "127.0.0.1:4001" }
  #   - { id: raft2, client: "127.0.0.1:3002", raft: "127.0.0.1:4002" }
  # --leaderaddr, CASHE_CLUSTER_JOIN_ADDR: client address of any member to join through; retried
  # until the node is admitted. Later used to find peers that have moved. An initial member with
  # this option joins and never bootstraps. Default: none: without cluster.genesis, bootstrap a
  # one-node cluster.
  # join_addr: "127.0.0.1:3001"
  # --groups, CASHE_CLUSTER_GROUPS: initial number of shards, each a Raft group with its own
  # leader; more than one pays only with more nodes than the replication factor, and spreads the
  # load only of the SDK and of clients on --redis-cluster-addr. Read only at bootstrap, and must
  # be the same on all initial members. A growing cluster splits its shards automatically.
  groups: 1
  # --wait-for-join, CASHE_CLUSTER_WAIT_FOR_JOIN: wait until a member adds this node, instead of
  # bootstrapping or joining.
  wait_for_join: false
  # CASHE_CLUSTER_PEER_WAIT_MS: how long an empty node listens for the peers of a cluster that it
  # may have belonged to, before it bootstraps alone. Running peers call at least once a second.
  peer_wait_ms: 2000
  # --keep-cluster, CASHE_CLUSTER_KEEP_CLUSTER: serve the data directory's cluster although the
  # node has met another one, and forget the stored conflicts. No effect on a directory of any
  # other cluster. Default: none.
  # keep_cluster: 7f3c9a1e5b2d48c6a0e1f4b7d2c59368
  # --max-log-format, CASHE_CLUSTER_MAX_LOG_FORMAT: keep the cluster on this log format, so that
  # an upgrade can be undone. No effect on a node that has already run with a newer format.
  # Default: the newest of this release.
  # max_log_format: 25
  # --peer-route, CASHE_CLUSTER_PEER_ROUTES: reach a node at this address instead of its
  # advertised Raft address (NAT, proxies). Default: none.
  # peer_routes: { raft1: "127.0.0.1:4001" }
  # --replication-factor, CASHE_CLUSTER_REPLICATION_FACTOR: target number of voters per shard, 1
  # to 9; rounded down to an odd number that the members can provide. More members allow a split;
  # replicated.
  replication_factor: 3
  # CASHE_CLUSTER_REPAIR_AFTER_MS: permanently remove a node that is unreachable for this long, as
  # cashe leave does, and move its replicas; only while most nodes are reachable and enough
  # remain. At least 60000; replicated.
  repair_after_ms: none
  # --auto-split, CASHE_CLUSTER_AUTO_SPLIT: whether shards split as nodes join and merge as they
  # leave: on, off, or auto, which holds the split of the only shard if it could break Redis
  # clients; replicated.
  auto_split: auto
  # CASHE_CLUSTER_KEY_GROUPS: keys that stay in one shard: key groups separated by commas, each
  # with patterns (NAME, PREFIX*, *PART* or db=NUMBER) separated by spaces; a split adds the
  # learned ones; replicated.
  key_groups: none
  # --pipeline-order, CASHE_CLUSTER_PIPELINE_ORDER: with several shards, which of a Redis
  # connection's pipelined commands take effect in order: connection (all, as in Redis) or key
  # (those on the same key, which is faster); replicated.
  pipeline_order: connection
  # --slot-hash, CASHE_CLUSTER_SLOT_HASH: the hash that places keys: murmur3, or redis, with which
  # Redis Cluster clients find each key's leader; it can change only while there is one shard;
  # replicated.
  slot_hash: murmur3

cache:
  # --capacity, CASHE_CACHE_CAPACITY: maximum number of entries on one node, so nodes beyond the
  # replication factor add capacity; 0 or none: only max_bytes applies; replicated.
  capacity: none
  # --max-bytes, CASHE_CACHE_MAX_BYTES: memory limit for the entries on one node, such as
  # 268435456 or 256MiB, so nodes beyond the replication factor add capacity; replicated. Default:
  # sized to the memory of the initial members.
  # max_bytes: 256MiB
  # --max-value-bytes, CASHE_CACHE_MAX_VALUE_BYTES: size limit of one value, from 1KiB to 64MiB;
  # replicated. Default: 64MiB, or at most 16MiB if a member has under 3.3GiB of memory.
  # max_value_bytes: 16MiB
  # --eviction, CASHE_CACHE_EVICTION: when full: volatile-lru (evict the least recently used keys
  # that have a TTL), lru or allkeys-lru (also those without one) or noeviction (reject writes);
  # replicated. Default: volatile-lru, or lru if cache.capacity is set.
  # eviction: volatile-lru
  # --default-ttl, CASHE_CACHE_DEFAULT_TTL_MS: time to live of entries that are set without one; 0
  # or none: they do not expire; replicated.
  default_ttl_ms: none
  # CASHE_CACHE_ENTRY_BYTES: bytes charged per entry in addition to its key and value; 28 more
  # with a TTL; replicated.
  entry_bytes: 72
  # --reads, CASHE_CACHE_READS: quorum (a majority confirms each read) or lease (faster, but it
  # relies on clocks); replicated.
  reads: quorum
  # --ttl-after-restart, CASHE_CACHE_TTL_AFTER_RESTART: after a restart of all nodes: continue
  # (TTLs count the downtime, by the wall clock) or reset (TTLs restart at full length, as lock
  # TTLs always do); replicated.
  ttl_after_restart: continue
  # --notify-keyspace-events, CASHE_CACHE_NOTIFY_KEYSPACE_EVENTS: keyspace events to publish to
  # Redis subscribers, in the letters of Redis, such as KEA; replicated.
  notify_keyspace_events: none
  # CASHE_CACHE_MAX_REQUEST_BYTES: size limit of the arguments of one command or transaction, up
  # to 256MiB and never below max_value_bytes; 0: 128MiB, or less on a node with under 3.3GiB of
  # memory; replicated.
  max_request_bytes: 0
  # CASHE_CACHE_MAX_REPLY_BYTES: size limit of the reply and the changes of one command or
  # transaction; as max_request_bytes; replicated.
  max_reply_bytes: 0
  # CASHE_CACHE_MAX_COMMAND_MS: time limit of one command, transaction or script, from 100 to
  # 60000; its node serves nothing else meanwhile; 0: 3000; replicated.
  max_command_ms: 0

tls:
  # --tls-cert, CASHE_TLS_CERT: PEM certificate of this node, with its chain; turns TLS on, on
  # every port. <id> in the path stands for the node id. Default: none: no TLS.
  # cert: ./certs/cashe0.crt
  # --tls-key, CASHE_TLS_KEY: PEM private key of the certificate; <id> stands for the node id.
  # Default: none.
  # key: ./certs/cashe0.key
  # --tls-ca, CASHE_TLS_CA: PEM certificates of the CA that signs nodes, clients and admins: a
  # root, or an intermediate CA alone. Default: none.
  # ca: ./certs/ca.crt
  # --tls-crl, CASHE_TLS_CRL: PEM revocation lists of the CA: certificates in them are rejected on
  # every port; none gives up the list of the previous start. Default: none.
  # crl: ./certs/ca.crl
  # --tls-identity, CASHE_TLS_IDENTITIES: rules that map the names of certificates to principals,
  # each PRINCIPAL=TYPE:NAME with the type dns, uri or cn; all other certificates are rejected.
  # Default: the URI spiffe://cashe/PRINCIPAL.
  # identities: ["node/<name>=dns:<name>.cache.example.com", "admin/ops=cn:ops"]
  # --client-auth, CASHE_TLS_CLIENT_AUTH: client certificates on the client port: none, request
  # (optional) or require; peers must always present one. Default: require, with TLS.
  # client_auth: require

access:
  # CASHE_ACCESS_ROLES: named roles, each { name, grants: [{ verb, prefix }] }; verbs: read,
  # write, admin; replicated.
  # roles: [{ name: app, grants: [{ verb: read, prefix: "" }, { verb: write, prefix: "app:" }] }]
  # CASHE_ACCESS_BINDINGS: role bindings, each { principal, role }; e.g. client/app, token/ci,
  # client/*, anonymous; replicated.
  # bindings: [{ principal: client/app, role: app }]
  # CASHE_ACCESS_TOKENS: bearer tokens, each { name, sha256 }: the SHA-256 of the token in hex,
  # never the token; replicated.
  # tokens: [{ name: ci, sha256: "<64 hex digits>" }]
  # CASHE_ACCESS_AUDIT: what this node's audit log records (not replicated): denials (denied
  # requests and cluster changes), all (also reads and writes) or none.
  audit: denials
  # --audit-file, CASHE_ACCESS_AUDIT_FILE: write the audit log to this separate file; `<id>`
  # stands for the node id. Default: the main log.
  # audit_file: ./logs/raft0.audit

http:
  # --restaddr, CASHE_HTTP_REST: address to serve REST on; the host defaults as for --listenaddr.
  # Default: no REST, unless the cluster.genesis entry of this node has `rest`.
  # rest: ":8080"
  # --metricsaddr, CASHE_HTTP_METRICS: separate address for health checks and metrics; never
  # requires client certificates. Default: the REST port.
  # metrics: ":9464"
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

redis:
  # --redisaddr, CASHE_REDIS_LISTEN: address to serve Redis clients on; the host defaults as for
  # --listenaddr. Default: no Redis port.
  # listen: ":6379"
  # CASHE_REDIS_ADVERTISE: the Redis address that the SENTINEL and CLUSTER commands report.
  # Default: the host of the advertised client address, with the Redis port.
  # advertise: "127.0.0.1:6379"
  # --redis-cluster-addr, CASHE_REDIS_CLUSTER_LISTEN: address to serve Redis Cluster clients on,
  # with every shard leader as a primary; use it with --slot-hash redis. Default: no such port.
  # cluster_listen: ":7379"
  # CASHE_REDIS_CLUSTER_ADVERTISE: the address of that port in MOVED and in the replies to
  # CLUSTER. Default: the host of the advertised Redis or client address, with that port.
  # cluster_advertise: "127.0.0.1:7379"
  # --redis-pubsub-counts, CASHE_REDIS_PUBSUB_COUNTS: whose subscribers PUBSUB reports, cluster or
  # node; with --redis-cluster-addr it applies only to that port. Default: node on the cluster
  # port, whose clients add up all nodes; otherwise cluster.
  # pubsub_counts: cluster
  # CASHE_REDIS_CLIENT_AUTH: client certificates on the Redis port: none, request or require.
  # Default: as --client-auth.
  # client_auth: require
  # CASHE_REDIS_SENTINEL_NAME: the name of the primary for Sentinel clients, or several separated
  # by commas.
  sentinel_name: mymaster
  # CASHE_REDIS_SENTINEL_LISTEN: a second Redis port, on which INFO and HELLO report a sentinel,
  # for StackExchange.Redis. Default: no such port.
  # sentinel_listen: ":26379"
  # CASHE_REDIS_FOLLOWER_ROLE: the role that a follower reports; replica is for Sentinel clients
  # that verify a replica.
  follower_role: master
  # CASHE_REDIS_CLUSTER_MODE: auto: serve clients that are configured for a Redis Cluster; on:
  # also announce a cluster in INFO and HELLO; off: reject CLUSTER.
  cluster_mode: auto
  # --redis-outage-mode, CASHE_REDIS_OUTAGE_MODE: error: reply TRYAGAIN or UNKNOWN in an outage or
  # overload; disconnect: close the connection instead, except on the cluster port, so clients may
  # repeat writes. Default: error.
  # outage_mode: error
  # --redis-assumed-library, CASHE_REDIS_ASSUMED_LIBRARY: whose retries to expect from clients
  # that send no LIB-NAME: go-redis, ioredis, node-redis or redis-py. Default: go-redis.
  # assumed_library: go-redis
  # CASHE_REDIS_CLUSTER_CLIENTS: which clients of the ordinary port retry like cluster clients:
  # all, none, or auto for those that have loaded the slot map. Default: auto.
  # cluster_clients: auto

raft:
  # CASHE_RAFT_TICK_MS: Raft tick length; the other Raft times must be multiples of it and equal
  # on all nodes.
  tick_ms: 10
  # CASHE_RAFT_HEARTBEAT_MS: interval between the heartbeats of an idle leader.
  heartbeat_ms: 40
  # CASHE_RAFT_STICKINESS_MS: a follower rejects vote requests for this long after hearing from
  # its leader; at least two heartbeats.
  stickiness_ms: 160
  # CASHE_RAFT_ELECTION_MS_MIN: minimum of the randomized election timeout; at least
  # stickiness_ms.
  election_ms_min: 200
  # CASHE_RAFT_ELECTION_MS_MAX: maximum of the randomized election timeout; at least
  # election_ms_min plus a heartbeat.
  election_ms_max: 320
  # CASHE_RAFT_ELECTION_MS_LIMIT: upper limit of the election timeout, which grows while live
  # nodes respond late; a value at or below election_ms_max turns adaptation off.
  election_ms_limit: 2000
  # CASHE_RAFT_SLOW_SYNC_MS: a node transfers its leaderships when a log sync takes this long,
  # plus 128 ms per MiB.
  slow_sync_ms: 1000
  # CASHE_RAFT_SPARE_MESSAGES_MAX: messages per tick to a follower that the quorum does not need;
  # the rest are batched. With 1000, a stalling follower never delays a request, but every request
  # costs more CPU.
  spare_messages_max: 2
  # CASHE_RAFT_PROPOSAL_BYTES_MAX: bytes of write batches queued for proposal; further batches are
  # rejected with BUSY.
  proposal_bytes_max: 32MiB
  # CASHE_RAFT_TAIL_BYTES_MAX: recent log entries kept in memory for followers; at least
  # proposal_bytes_max plus the largest entry.
  tail_bytes_max: 64MiB
  # CASHE_RAFT_SNAPSHOT_BYTES: take a snapshot after this much log, or after the size of the last
  # snapshot if larger.
  snapshot_bytes: 256MiB
  # CASHE_RAFT_FOLLOWER_LOG_BYTES_MAX: log retained on disk for lagging followers, at most half of
  # wal_bytes_max; followers that lag further get a snapshot. Default: half of wal_bytes_max.
  # follower_log_bytes_max: 2GiB
  # CASHE_RAFT_SEGMENT_BYTES: size of each preallocated WAL segment file; a multiple of 4096.
  segment_bytes: 64MiB
  # CASHE_RAFT_WAL_BYTES_MAX: maximum WAL size on disk; writes wait while it is full and no
  # segment can be deleted. Default: three times the node's data, and at least 4GiB.
  # wal_bytes_max: 4GiB

limits:
  # CASHE_LIMITS_CONNECTIONS_MAX: client connections per listen address; more are rejected.
  connections_max: 10000
  # CASHE_LIMITS_CALLS_PER_CONNECTION_MAX: watches and subscriptions on one connection; beyond
  # twice as many calls in total, more wait at the client.
  calls_per_connection_max: 1024
  # CASHE_LIMITS_UNARY_CALLS_MAX: unary calls in flight on this node, counting up to
  # calls_per_connection_max per connection; more get RESOURCE_EXHAUSTED.
  unary_calls_max: 10000
  # CASHE_LIMITS_SESSION_STREAMS_MAX: Session streams, one per SDK client and connection; more get
  # RESOURCE_EXHAUSTED.
  session_streams_max: 4096
  # CASHE_LIMITS_WATCH_STREAMS_MAX: Watch, topology and reflection streams, per kind; more get
  # RESOURCE_EXHAUSTED. A connection's first health or topology watch is always accepted.
  watch_streams_max: 1024
  # CASHE_LIMITS_PRINCIPALS_MAX: principals with concurrent unary or REST calls on this node; more
  # get RESOURCE_EXHAUSTED.
  principals_max: 1024
  # CASHE_LIMITS_STREAM_BATCHES_MAX: batches in flight per Session stream; a stream that exceeds
  # this is closed.
  stream_batches_max: 256
  # CASHE_LIMITS_STREAM_BYTES_MAX: bytes of ops in flight per Session stream; a stream that
  # exceeds this is closed.
  stream_bytes_max: 16MiB
  # CASHE_LIMITS_TOTAL_BYTES_MAX: bytes of ops in flight across all streams; further batches are
  # rejected with BUSY.
  total_bytes_max: 512MiB
  # CASHE_LIMITS_OUTPUT_STALL_MS: close a stream whose client reads no responses for this long.
  output_stall_ms: 30000
  # CASHE_LIMITS_CONNECTION_IDLE_MS: a connection without calls is closed after this time.
  connection_idle_ms: 300000
  # CASHE_LIMITS_CALL_DEADLINE_MS: default deadline of a call.
  call_deadline_ms: 4000
  # CASHE_LIMITS_CALL_DEADLINE_MS_MAX: maximum deadline of a call; longer deadlines are shortened
  # to this.
  call_deadline_ms_max: 60000
  # CASHE_LIMITS_IDEMPOTENCY_TTL_MS: how long a repeat with the same idempotency key returns the
  # first result.
  idempotency_ttl_ms: 120000
  # CASHE_LIMITS_HANDSHAKES_IN_FLIGHT_MAX: concurrent TLS handshakes per port; more connections
  # are closed.
  handshakes_in_flight_max: 512
  # CASHE_LIMITS_HANDSHAKES_PER_SECOND_MAX: sustained rate of TLS handshakes per second; each
  # blocks the event loop for about 1 ms.
  handshakes_per_second_max: 200
  # CASHE_LIMITS_HANDSHAKE_MS_MAX: a connection whose TLS handshake takes longer is closed.
  handshake_ms_max: 5000
  # CASHE_LIMITS_CONNECTION_AGE_MS: maximum age of a TLS connection, so that it cannot outlive its
  # certificate for long.
  connection_age_ms: 3600000
  # CASHE_LIMITS_STREAMS_MAX: total calls and streams on the client port; more get
  # RESOURCE_EXHAUSTED.
  streams_max: 20000
  # CASHE_LIMITS_CONNECTION_BYTES_MAX: request and response bytes buffered per connection; above
  # this its streams are closed.
  connection_bytes_max: 768MiB
  # CASHE_LIMITS_HELD_BYTES_MAX: request and response bytes buffered across all connections.
  held_bytes_max: 1GiB

logging:
  # --log-level, CASHE_LOGGING_LEVEL: least severe level logged: error, warn, info or debug.
  level: info
  # --log-format, CASHE_LOGGING_JSON: true or json: one JSON object per line; false or pretty:
  # human-readable text. Default: false on a terminal, else true.
  # json: true
  # --log-file, CASHE_LOGGING_FILE: log to this file instead of standard error; `<id>` stands for
  # the node id. Default: standard error.
  # file: ./logs/raft0.log
  # CASHE_LOGGING_ERROR_FILE: also write errors to this file. Default: none.
  # error_file: ./logs/raft0.err
  # CASHE_LOGGING_FILE_BYTES_MAX: rotate a log file when it reaches this size.
  file_bytes_max: 64MiB
  # CASHE_LOGGING_FILES_MAX: files kept per log, including the current file; the oldest is
  # deleted.
  files_max: 5

# Three initial members, a fourth node that joins them, and a client that checks them once, with
# mutual TLS on every port. This is for trying Cashe out and for tests: all nodes share one machine,
# so the cluster does not survive the loss of that machine.
#   ./gen.sh certs                        keys and certificates, once (needs openssl)
#   docker-compose up --build             "docker compose" of version 2 works as well
#   docker-compose run --rm cli status --endpoint=cashe0:3000    the command line, as admin
#   docker-compose down --volumes         stops all and deletes the data
# Local clients reach cashe0 to cashe3 on 127.0.0.1, ports 3000 to 3003. CASHE_PORT0 and so on
# override the ports; an empty value picks a free port. The Redis ports are free ones, which
# "docker-compose port cashe0 6379" shows, unless REDIS_PORT0 and so on are set.
# For Redis Cluster clients on the compose network, export CASHE_REDIS_CLUSTER_LISTEN=:7379 and
# CASHE_CLUSTER_SLOT_HASH=redis before the first start.
# Needs docker-compose 1.29 or newer.

x-common: &common
  image: ${CASHE_IMAGE:-cashe}
  # Cashe writes nothing to the image and needs no root capabilities.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: { max-size: 10m, max-file: "5" }

x-node: &node
  <<: *common
  restart: unless-stopped
  environment: [CASHE_REDIS_CLUSTER_LISTEN, CASHE_CLUSTER_SLOT_HASH]
  # Longer than node.drain_ms, the node's own limit for a graceful stop.
  stop_grace_period: 20s
  mem_limit: 1g
  pids_limit: 256
  cpus: 2
  depends_on:
    certs: { condition: service_completed_successfully }

services:
  # Gives each service only its own key. The keys in ./certs are readable only by their owner, so
  # this copies them for uid 1000, which the nodes run as. Run it again after ./gen.sh certs
  # --renew; the nodes reload the files automatically.
  certs:
    <<: *common
    # This service starts first, so it builds the image that the others use.
    build: .
    user: "0:0"
    network_mode: none
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    entrypoint: ["/bin/sh", "/usr/local/bin/install-certs.sh"]
    healthcheck: { disable: true }
    volumes:
      - ./deploy/install-certs.sh:/usr/local/bin/install-certs.sh:ro
      - ${CASHE_CERTS:-./certs}:/certs:ro
      - cashe0-tls:/tls/cashe0
      - cashe1-tls:/tls/cashe1
      - cashe2-tls:/tls/cashe2
      - cashe3-tls:/tls/cashe3
      - client-tls:/tls/client
      - admin-tls:/tls/admin

  cashe0:
    <<: *node
    hostname: cashe0
    command: ["--config=/etc/cashe/cashe.yaml", "--id=cashe0"]
    ports: ["127.0.0.1:${CASHE_PORT0-3000}:3000", "127.0.0.1:${REDIS_PORT0-}:6379"]
    volumes:
      - ./configs/docker-mtls.yaml:/etc/cashe/cashe.yaml:ro
      - cashe0-tls:/run/cashe/tls:ro
      - cashe0-data:/var/lib/cashe/data

  cashe1:
    <<: *node
    hostname: cashe1
    command: ["--config=/etc/cashe/cashe.yaml", "--id=cashe1"]
    ports: ["127.0.0.1:${CASHE_PORT1-3001}:3000", "127.0.0.1:${REDIS_PORT1-}:6379"]
    volumes:
      - ./configs/docker-mtls.yaml:/etc/cashe/cashe.yaml:ro
      - cashe1-tls:/run/cashe/tls:ro
      - cashe1-data:/var/lib/cashe/data

  cashe2:
    <<: *node
    hostname: cashe2
    command: ["--config=/etc/cashe/cashe.yaml", "--id=cashe2"]
    ports: ["127.0.0.1:${CASHE_PORT2-3002}:3000", "127.0.0.1:${REDIS_PORT2-}:6379"]
    volumes:
      - ./configs/docker-mtls.yaml:/etc/cashe/cashe.yaml:ro
      - cashe2-tls:/run/cashe/tls:ro
      - cashe2-data:/var/lib/cashe/data

  # This node is not an initial member. It joins through any initial member that is reachable.
  cashe3:
    <<: *node
    hostname: cashe3
    command:
      - --config=/etc/cashe/cashe.yaml
      - --id=cashe3
      - --advertise-addr=cashe3:3000
      - --advertise-raft-addr=cashe3:4000
    ports: ["127.0.0.1:${CASHE_PORT3-3003}:3000", "127.0.0.1:${REDIS_PORT3-}:6379"]
    volumes:
      - ./configs/docker-mtls.yaml:/etc/cashe/cashe.yaml:ro
      - cashe3-tls:/run/cashe/tls:ro
      - cashe3-data:/var/lib/cashe/data

  # Runs once, and exits with 0 if every node works.
  smoke:
    <<: *common
    restart: "no"
    entrypoint: ["node", "/opt/cashe/checks/smoke.mjs"]
    command: ["--tls=/run/cashe/tls", cashe0:3000, cashe1:3000, cashe2:3000, cashe3:3000]
    healthcheck: { disable: true }
    volumes:
      - ./deploy/checks:/opt/cashe/checks:ro
      - client-tls:/run/cashe/tls:ro
    depends_on:
      cashe0: { condition: service_healthy }
      cashe1: { condition: service_healthy }
      cashe2: { condition: service_healthy }
      cashe3: { condition: service_healthy }

  # docker-compose run --rm cli COMMAND --endpoint=cashe0:3000, as the admin of ./gen.sh certs.
  cli:
    <<: *common
    profiles: [cli]
    entrypoint: ["node", "/opt/cashe/packages/cli/bin/cashe.mjs"]
    healthcheck: { disable: true }
    environment:
      CASHE_TLS_CA: /run/cashe/tls/ca.crt
      CASHE_TLS_CERT: /run/cashe/tls/client.crt
      CASHE_TLS_KEY: /run/cashe/tls/client.key
    volumes: ["admin-tls:/run/cashe/tls:ro"]

volumes:
  cashe0-data:
  cashe1-data:
  cashe2-data:
  cashe3-data:
  cashe0-tls:
  cashe1-tls:
  cashe2-tls:
  cashe3-tls:
  client-tls:
  admin-tls:

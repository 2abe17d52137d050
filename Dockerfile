# The Cashe server and its command line. Nothing here needs BuildKit.
#   docker build -t cashe .
#   docker run --rm cashe --help
#   docker run --rm --network host cashe get greeting
# Tags change over time, so pin the base image by digest for production.
ARG NODE_IMAGE=node:24-bookworm-slim

# Copy only the manifests, so that a source change does not reinstall the dependencies.
FROM ${NODE_IMAGE} AS manifests
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY tools/bench/package.json tools/bench/
COPY tools/chaos/package.json tools/chaos/
COPY packages/cli/package.json packages/cli/
COPY packages/client/package.json packages/client/
COPY packages/core/codec/package.json packages/core/codec/
COPY packages/core/engine/package.json packages/core/engine/
COPY packages/redis/commands/package.json packages/redis/commands/
COPY packages/console/package.json packages/console/
COPY packages/core/host/package.json packages/core/host/
COPY packages/integrations/keyv/package.json packages/integrations/keyv/
COPY packages/redis/execution/package.json packages/redis/execution/
COPY packages/redis/lua/package.json packages/redis/lua/
COPY packages/redis/migration/package.json packages/redis/migration/
COPY packages/redis/port/package.json packages/redis/port/
COPY packages/frontend/package.json packages/frontend/
COPY packages/integrations/postgres/package.json packages/integrations/postgres/
COPY packages/proto/package.json packages/proto/
COPY packages/core/raft/package.json packages/core/raft/
COPY packages/server/package.json packages/server/
COPY tools/simulator/package.json tools/simulator/
COPY packages/core/store/package.json packages/core/store/
COPY packages/integrations/testing/package.json packages/integrations/testing/
COPY packages/core/wal/package.json packages/core/wal/

FROM manifests AS build
RUN npm ci --no-progress
COPY tsconfig.base.json ./
COPY packages packages
RUN node_modules/.bin/tsc -b packages/cli

# What a node loads at run time: the command's dependencies, without tools or install scripts.
FROM manifests AS dependencies
RUN npm ci --no-progress --omit=dev --workspace=@cashe/cli \
  && rm -rf tools packages/integrations package.json package-lock.json .npmrc

FROM ${NODE_IMAGE} AS final
ARG VERSION=0.16.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Cashe" \
  org.opencontainers.image.description="Distributed, strongly consistent cache server" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}"
# Health and metrics are always on, because the health check below queries this address.
ENV NODE_ENV=production CASHE_HTTP_METRICS=:9464
WORKDIR /opt/cashe
COPY --from=dependencies /build ./
COPY --from=build /build/packages/proto/dist packages/proto/dist
COPY --from=build /build/packages/core/codec/dist packages/core/codec/dist
COPY --from=build /build/packages/core/engine/dist packages/core/engine/dist
COPY --from=build /build/packages/core/raft/dist packages/core/raft/dist
COPY --from=build /build/packages/core/store/dist packages/core/store/dist
COPY --from=build /build/packages/redis/commands/dist packages/redis/commands/dist
COPY --from=build /build/packages/core/host/dist packages/core/host/dist
COPY --from=build /build/packages/core/wal/dist packages/core/wal/dist
COPY --from=build /build/packages/redis/execution/dist packages/redis/execution/dist
COPY --from=build /build/packages/redis/lua/dist packages/redis/lua/dist
COPY --from=build /build/packages/redis/migration/dist packages/redis/migration/dist
COPY --from=build /build/packages/redis/port/dist packages/redis/port/dist
COPY --from=build /build/packages/frontend/dist packages/frontend/dist
COPY --from=build /build/packages/client/dist packages/client/dist
COPY --from=build /build/packages/console/dist packages/console/dist
COPY --from=build /build/packages/server/dist packages/server/dist
COPY --from=build /build/packages/cli/dist packages/cli/dist
COPY packages/cli/bin packages/cli/bin
COPY packages/console/static packages/console/static
COPY deploy/alerts.yaml deploy/helm/cashe/files/backup.sh packages/cli/deploy/install.sh \
  packages/cli/deploy/
COPY deploy/systemd packages/cli/deploy/systemd
COPY deploy/healthcheck.mjs LICENSE ./

# Data is stored in ./data/<id> under the working directory. The uid is fixed, so that existing
# volumes stay writable. The program files belong to root.
RUN mkdir -p /var/lib/cashe/data && chown -R 1000:1000 /var/lib/cashe
WORKDIR /var/lib/cashe
VOLUME /var/lib/cashe/data
USER 1000:1000

EXPOSE 3000 4000 6379 9464
STOPSIGNAL SIGTERM
# The timeouts are generous, because the node and this check are slow when CPU is scarce.
HEALTHCHECK --interval=5s --timeout=30s --start-period=60s --retries=3 \
  CMD ["node", "/opt/cashe/healthcheck.mjs"]
ENTRYPOINT ["node", "/opt/cashe/packages/cli/bin/cashe.mjs"]

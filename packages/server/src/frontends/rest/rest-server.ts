/** The REST frontend: creates the HTTP port and registers its routes. */

import { Quotas } from '@cashe/host';
import type { FastifyInstance, FastifyPluginCallback } from 'fastify';
import { connectionOrigins } from '../../net/connection-origins.js';
import type { FileShare } from '../../net/file-share.js';
import { addBackupRoute } from './backup-route.js';
import { addBatchRoute } from './batch-route.js';
import type { BrowserPolicy } from './browser-guard.js';
import { addClusterRoutes } from './cluster-routes.js';
import { addChangesRoute } from './console/changes-route.js';
import { addChannelsRoute } from './console/channels-route.js';
import { addInfoRoute } from './console/info-route.js';
import { addConsoleRoutes } from './console/routes.js';
import { addDescribeRoute } from './describe-route.js';
import { addDesiredStateRoutes } from './desired-state-routes.js';
import { addExecuteRoute } from './execute-route.js';
import { HttpPort, type HttpTls } from './http-port.js';
import { addKeyRoutes } from './key-routes.js';
import { addCompatRoutes, compatHint } from './legacy/routes.js';
import type { HttpLimits, RestLimits } from './limits.js';
import { addOpenApi, addOpenApiRoute } from './openapi.js';
import { addOverviewRoute } from './overview-route.js';
import type { RestNode } from './parts.js';
import { rejectUnsupportedPreconditions } from './preconditions.js';
import { RouteHandlers } from './route-handlers.js';
import { addScanRoute } from './scan-route.js';
import { addSubscribeRoute } from './subscribe-route.js';
import { addTransactionRoutes } from './transaction-route.js';
import { addWatchRoute } from './watch-route.js';

interface RestServerOptions {
  readonly node: RestNode;
  readonly httpLimits: HttpLimits;
  readonly files?: FileShare | undefined;
  readonly limits: RestLimits;
  readonly tls: HttpTls | undefined;
  readonly browsers?: BrowserPolicy;
  /** Also serve the raft-cache, minicacher and minicache compatibility routes. */
  readonly compat: boolean;
  /** Registers additional routes on this port, such as health and metrics. */
  readonly register?: ((app: FastifyInstance) => void) | undefined;
}

/** The caller must `bind` the port, and later call `stopAccepting` and `close`. */
export function createRestServer(options: RestServerOptions): Promise<HttpPort> {
  const { node, httpLimits, tls, register } = options;
  return HttpPort.create({
    log: node.log,
    reporters: node.dispatcher.reporters,
    limits: httpLimits,
    files: options.files,
    tls,
    browsers: options.browsers,
    notFoundHint: options.compat ? undefined : compatHint,
    register: (app) => {
      register?.(app);
      addRest(app, options);
      addConsoleRoutes(app);
    },
  });
}

function addRest(app: FastifyInstance, options: RestServerOptions): void {
  const { node, limits, httpLimits, compat } = options;
  const originOf = connectionOrigins();
  const served = new RouteHandlers(node.dispatcher, originOf);
  const quotas = new Quotas('uploadBytes', () => httpLimits.uploadBytesMax);
  const budget = { quotas, originOf, turns: node.dispatcher };
  const parts = { node, served, limits, budget };
  const v1 = scope((app) => {
    addOpenApi(app);
    served.authenticate(app);
    rejectUnsupportedPreconditions(app);
    // Each module gets its own fastify scope, because they use different body parsers.
    app.register(scope((keys) => addKeyRoutes(keys, parts)));
    app.register(scope((keys) => addScanRoute(keys, parts)));
    app.register(scope((keys) => addDescribeRoute(keys, parts)));
    app.register(scope((watches) => addWatchRoute(watches, parts)));
    app.register(scope((channels) => addSubscribeRoute(channels, parts)));
    app.register(scope((batch) => addBatchRoute(batch, parts)));
    app.register(scope((atomic) => addTransactionRoutes(atomic, parts)));
    app.register(scope((commands) => addExecuteRoute(commands, parts)));
    app.register(scope((cluster) => addClusterRoutes(cluster, parts)));
    app.register(scope((cluster) => addOverviewRoute(cluster, parts)));
    app.register(scope((cluster) => addBackupRoute(cluster, parts)));
    app.register(scope((desiredState) => addDesiredStateRoutes(desiredState, parts)));
    app.register(scope(addOpenApiRoute));
  });
  app.register(v1, { prefix: '/v1' });
  const forConsole = scope((app) => {
    served.authenticate(app);
    addChangesRoute(app, parts, options.tls !== undefined);
    addChannelsRoute(app, parts);
    addInfoRoute(app, parts);
  });
  app.register(forConsole);
  if (!compat) return;
  const replaced = scope((app) => {
    served.authenticate(app);
    addCompatRoutes(app, parts);
  });
  app.register(replaced);
}

function scope(add: (app: FastifyInstance) => void): FastifyPluginCallback {
  return (app, _options, done) => {
    add(app);
    done();
  };
}

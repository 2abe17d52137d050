/** Creates a node's REST frontend and binds its port. */

import { formatAddress, type HostPort } from '@cashe/frontend/address';
import { bindPlan, thisMachine } from '../../config/listen.js';
import type { HttpOptions } from '../../config/options.js';
import type { HttpTls } from '../../frontends/rest/http-port.js';
import { defaultHttpLimits, defaultRestLimits } from '../../frontends/rest/limits.js';
import type { RestNode } from '../../frontends/rest/parts.js';
import { createRestServer } from '../../frontends/rest/rest-server.js';
import type { FileShare } from '../../net/file-share.js';
import { addHealthRoutes } from '../../telemetry/metrics/routes.js';
import type { Observation } from './telemetry.js';

export interface RestPort {
  /** The first bound address, as HOST:PORT. */
  readonly address: string;
  connectionCount(): number;
  /** Rejects new requests and lets requests in flight finish. */
  stopAccepting(): void;
  /** Flushes pending responses and closes the connections. Call this after draining. */
  close(): Promise<void>;
}

interface RestWiring extends RestNode {
  readonly http: HttpOptions;
  readonly listen: HostPort;
  readonly files: FileShare;
  /** True with TLS or --insecure, in which case an empty host means all interfaces. */
  readonly open: boolean;
  readonly tls: HttpTls | undefined;
  readonly observation: Observation;
  /** Caps buffered request bodies and, separately, unsent responses. */
  readonly heldBytesMax: number;
}

export async function openRestPort(wiring: RestWiring): Promise<RestPort> {
  const { http, listen, files, open, tls, observation, heldBytesMax, ...node } = wiring;
  const { log } = node;
  const { metrics } = observation;
  const port = await createRestServer({
    node,
    httpLimits: {
      ...defaultHttpLimits,
      uploadBytesMax: Math.min(defaultHttpLimits.uploadBytesMax, uploadBytesIn(heldBytesMax)),
      outputBytesMax: Math.min(defaultHttpLimits.outputBytesMax, heldBytesMax),
    },
    limits: defaultRestLimits,
    files,
    tls,
    browsers: { ...http.browsers, isLocalOnly: !open },
    compat: http.compat,
    // Serve health checks and metrics on this port unless they have their own.
    register: (app) => {
      if (metrics !== undefined && http.metrics === undefined) addHealthRoutes(app, metrics);
    },
  });
  const plan = bindPlan(listen, open, thisMachine());
  try {
    const bound = await port.bind(plan.addresses);
    const address = formatAddress(plan.addresses[0]?.host ?? '', bound);
    const { compat } = http;
    log.info('REST listening', { address, scope: plan.reason, tls: tls !== undefined, compat });
    return {
      address,
      connectionCount: () => port.connectionCount,
      stopAccepting: () => port.stopAccepting(),
      close: () => port.close(),
    };
  } catch (error) {
    await port.close();
    throw error;
  }
}

/** Joining a body's chunks doubles it, so uploads get half of a limit that has room for that. */
function uploadBytesIn(heldBytesMax: number): number {
  return Math.min(heldBytesMax, Math.max(32 * 1024 * 1024, heldBytesMax / 2));
}

/** A node's REST surface: what the node gives it, and its port. */

import { bindPlan, thisMachine } from '../../config/listen.js';
import type { HttpOptions } from '../../config/options.js';
import type { HttpTls } from '../../frontends/rest/http-port.js';
import { defaultHttpLimits, defaultRestLimits } from '../../frontends/rest/limits.js';
import type { RestNode } from '../../frontends/rest/parts.js';
import { createRestServer } from '../../frontends/rest/rest-server.js';
import { formatAddress, type HostPort } from '../../net/address.js';
import { addHealthRoutes } from '../../telemetry/metrics/routes.js';
import type { Observation } from './telemetry.js';

export interface RestPort {
  /** HOST:PORT that was bound first. */
  readonly address: string;
  connectionCount(): number;
  /** No new calls; those in flight go on. */
  stopAccepting(): void;
  /** Once the calls in flight are over: their answers leave, then connections end. */
  close(): Promise<void>;
}

interface RestWiring extends RestNode {
  readonly http: HttpOptions;
  readonly listen: HostPort;
  /** TLS or --insecure is on: an empty host is every interface. */
  readonly open: boolean;
  readonly tls: HttpTls | undefined;
  readonly observation: Observation;
  /** Of what clients send, and of what they do not take. */
  readonly heldBytesMax: number;
}

export async function openRestPort(wiring: RestWiring): Promise<RestPort> {
  const { http, listen, open, tls, observation, heldBytesMax, ...node } = wiring;
  const { log } = node;
  const { metrics } = observation;
  const port = await createRestServer({
    node,
    httpLimits: {
      ...defaultHttpLimits,
      uploadBytesMax: Math.min(defaultHttpLimits.uploadBytesMax, heldBytesMax),
      outputBytesMax: Math.min(defaultHttpLimits.outputBytesMax, heldBytesMax),
    },
    limits: defaultRestLimits,
    tls,
    browsers: { ...http.browsers, isLocalOnly: !open },
    compat: http.compat,
    // Health and metrics are here unless they have a port of their own.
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

/** The optional separate HTTP port for metrics and health checks. */

import { formatAddress, type HostPort } from '@cashe/frontend/address';
import type { Logger } from '@cashe/host';
import { bindPlan, thisMachine } from '../../config/listen.js';
import type { HttpOptions } from '../../config/options.js';
import { HttpPort } from '../../frontends/rest/http-port.js';
import { defaultHttpLimits } from '../../frontends/rest/limits.js';
import type { FileShare } from '../../net/file-share.js';
import type { Metrics } from '../../telemetry/metrics/metrics.js';
import { addHealthRoutes } from '../../telemetry/metrics/routes.js';

export interface MetricsPort {
  /** The first bound address, as HOST:PORT. */
  readonly address: string;
  connectionCount(): number;
  close(): Promise<void>;
}

interface MetricsPortOptions {
  readonly listen: HostPort;
  readonly files: FileShare;
  /** True with TLS or --insecure, in which case an empty host means all interfaces. */
  readonly open: boolean;
  readonly browsers: HttpOptions['browsers'];
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly material: TlsPort;
}

type TlsPort = NonNullable<Parameters<typeof HttpPort.create>[0]['tls']>['material'] | undefined;

/** This port never requests a client certificate, because health probes do not have one. */
export async function openMetricsPort(options: MetricsPortOptions): Promise<MetricsPort> {
  const { listen, files, open, log, metrics, material } = options;
  const port = await HttpPort.create({
    log,
    limits: defaultHttpLimits,
    files,
    tls: material && { material, clientAuth: 'none' },
    browsers: { ...options.browsers, isLocalOnly: !open },
    reporters: metrics.reporters,
    register: (app) => addHealthRoutes(app, metrics),
  });
  const plan = bindPlan(listen, open, thisMachine());
  try {
    const bound = await port.bind(plan.addresses);
    const address = formatAddress(plan.addresses[0]?.host ?? '', bound);
    log.info('metrics listening', { address, scope: plan.reason, tls: material !== undefined });
    return {
      address,
      connectionCount: () => port.connectionCount,
      close: () => port.close(),
    };
  } catch (error) {
    await port.close();
    throw error;
  }
}

/** A node's HTTP ports: REST, and the optional separate port for health checks and metrics. */

import type { NodeFacts } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import type { Logger } from '@cashe/host';
import type { NodeOptions } from '../../config/options.js';
import { serveBackup } from '../../frontends/grpc/backup-stream.js';
import type { ChangedKeys } from '../../frontends/shared/changed-keys/changed-keys.js';
import type { Dispatcher } from '../../frontends/shared/dispatcher.js';
import type { Overview } from '../../frontends/shared/overview/overview.js';
import type { Subscriptions } from '../../frontends/shared/subscriptions/subscriptions.js';
import type { FileShare } from '../../net/file-share.js';
import type { TlsMaterial } from '../../net/tls-material.js';
import type { PubSub } from '../../pubsub/pubsub.js';
import type { PeerTransport } from '../../rpc/index.js';
import { realScheduler } from '../../system/real-time.js';
import { packageVersion } from '../../system/version.js';
import { addByAddress } from '../bootstrap/add-by-address.js';
import type { MetricsPort } from './metrics.js';
import type { RedisPort } from './redis.js';
import type { RestPort } from './rest.js';
import type { Observation } from './telemetry.js';

interface HttpPortsOptions {
  readonly options: Pick<NodeOptions, 'http' | 'insecure' | 'limits' | 'peerRoutes'>;
  readonly log: Logger;
  readonly files: { readonly clients: FileShare; readonly metrics: FileShare };
  readonly dispatcher: Dispatcher;
  readonly subscriptions: Subscriptions;
  readonly transport: Pick<PeerTransport, 'introduce' | 'admitAt' | 'relay'>;
  readonly overview: Overview;
  readonly changedKeys: ChangedKeys;
  readonly pubsub: PubSub;
  /** Returns the node's Redis port, if it has one. */
  readonly redis: () => RedisPort | undefined;
  readonly facts: NodeFacts;
  readonly observation: Observation;
  /** Undefined without TLS. */
  readonly material: TlsMaterial | undefined;
  /** Encoded GenesisRecord; undefined until the node belongs to a cluster. */
  readonly genesisRecord: () => Uint8Array | undefined;
  /** Aborted when the node is stopping. */
  readonly signal: AbortSignal;
}

export class HttpPorts {
  readonly #rest: RestPort | undefined;
  readonly #metrics: MetricsPort | undefined;

  private constructor(rest: RestPort | undefined, metrics: MetricsPort | undefined) {
    this.#rest = rest;
    this.#metrics = metrics;
  }

  /** Binds the configured ports. If any bind fails, all ports are closed again. */
  static async open(options: HttpPortsOptions): Promise<HttpPorts> {
    const metrics = await openMetrics(options);
    try {
      return new HttpPorts(await openRest(options), metrics);
    } catch (error) {
      await metrics?.close();
      throw error;
    }
  }

  get restAddress(): string | undefined {
    return this.#rest?.address;
  }

  get metricsAddress(): string | undefined {
    return this.#metrics?.address;
  }

  /** The number of connections on each open port. */
  connections(): readonly { readonly port: string; readonly count: number }[] {
    const ports = [
      { port: 'rest', count: this.#rest?.connectionCount() },
      { port: 'metrics', count: this.#metrics?.connectionCount() },
    ];
    return ports.flatMap(({ port, count }) => (count === undefined ? [] : [{ port, count }]));
  }

  /** Rejects new REST requests. Health checks keep reporting that the node is draining. */
  stopAccepting(): void {
    this.#rest?.stopAccepting();
  }

  /** Call this after the requests in flight have been drained. */
  async close(): Promise<void> {
    await Promise.all([this.#rest?.close(), this.#metrics?.close()]);
  }
}

async function openMetrics(ports: HttpPortsOptions): Promise<MetricsPort | undefined> {
  const { options, log, material } = ports;
  const { metrics } = ports.observation;
  const listen = options.http.metrics;
  if (listen === undefined || metrics === undefined) return undefined;
  const { openMetricsPort } = await import('./metrics.js');
  const open = options.insecure || material !== undefined;
  const { browsers } = options.http;
  const files = ports.files.metrics;
  return await openMetricsPort({ listen, files, open, browsers, log, metrics, material });
}

async function openRest(ports: HttpPortsOptions): Promise<RestPort | undefined> {
  const { options, material, transport, genesisRecord, signal } = ports;
  const { http, insecure, peerRoutes } = options;
  const { log, dispatcher, observation } = ports;
  if (http.rest === undefined) return undefined;
  const { openRestPort } = await import('./rest.js');
  const { infoWithoutPort } = await import('@cashe/port/info');
  const adding = {
    calls: dispatcher.calls,
    genesisRecord,
    signal,
    scheduler: realScheduler,
    random: Math.random,
    nowMs: () => realClock.nowMs(),
    introduce: transport.introduce.bind(transport),
    admit: transport.admitAt.bind(transport),
  };
  return await openRestPort({
    http,
    log,
    dispatcher,
    subscriptions: ports.subscriptions,
    observation,
    listen: http.rest,
    files: ports.files.clients,
    open: insecure || material !== undefined,
    heldBytesMax: options.limits.traffic.totalBytesMax,
    tls: material && { material, clientAuth: http.clientAuth },
    version: packageVersion(),
    overview: ports.overview,
    changedKeys: ports.changedKeys,
    pubsub: ports.pubsub,
    info: (sections) =>
      ports.redis()?.server.infoText(sections) ??
      infoWithoutPort(dispatcher.calls, ports.facts, sections),
    backup: (group, origin, sink, cut) =>
      serveBackup(dispatcher, { group, acceptsParts: true, cut }, origin, sink, (...args) =>
        transport.relay(...args),
      ),
    addByAddress: ({ nodeId, raftAddress }, requester) => {
      const address = peerRoutes.get(nodeId) ?? raftAddress;
      return addByAddress(adding, { nodeId, raftAddress: address }, requester);
    },
  });
}

/** Assembles a client from its core and its transport, and waits for the first node. */

import { type Core, createCore } from '@cashe/engine';
import { CasheError, type CasheErrorCode, realTimers } from '@cashe/engine/api';
import { randomFraction, wallMs } from '@cashe/engine/unpatched';
import { createCaching } from '../caching/caching.js';
import { Invalidations } from '../caching/invalidations.js';
import { timeoutMsDefault } from '../calls/options.js';
import { clientHeadersOf } from '../calls/rpc/metadata.js';
import { NodePool } from '../calls/rpc/node-pool.js';
import type { ValueFormat } from '../calls/values.js';
import { warnerOf } from '../calls/warnings.js';
import { Locks } from '../locks/locks.js';
import { streamConnectorOf, watchMethod } from '../streams/stream-connector.js';
import { soleLeaderOf } from '../streams/stream-nodes.js';
import { Watches } from '../streams/watch/watches.js';
import { AddressOrder } from '../transport/address-order.js';
import { GrpcConnector } from '../transport/session-connector.js';
import { TlsSource } from '../transport/tls-source.js';
import { Cashe } from './cashe.js';
import { type AnyConnectOptions, coreOptionsOf } from './connect-options.js';
import { ignoredVariableHint } from './connection-url.js';
import { NodeRandom, nodeClock, nodeScheduler } from './node-ports.js';
import { spanStarter } from './tracing.js';

export async function openClient(
  options: AnyConnectOptions,
  endpoints: string[],
): Promise<Cashe<ValueFormat>> {
  const tls = options.tls ? new TlsSource(options.tls) : undefined;
  // Fails early if the TLS files are unreadable or invalid.
  await tls?.frame();
  const order = new AddressOrder();
  const coreOptions = coreOptionsOf(options, endpoints);
  const metadata = clientHeadersOf(options.metadata);
  const core = createCore(
    {
      clock: nodeClock,
      scheduler: nodeScheduler(),
      random: new NodeRandom(),
      connector: new GrpcConnector(tls, options.token, order, metadata),
      onMismatch: mismatchWarner(),
    },
    coreOptions,
  );
  const { token, clusterId, timeoutMs = timeoutMsDefault } = options;
  const { closeTimeoutMs, waitingOpsMax } = coreOptions;
  const pauses = options.timeoutMs === undefined ? core.pauses : undefined;
  const pool = new NodePool({
    endpoints,
    tls,
    order,
    token,
    metadata,
    clusterId,
    timeoutMs,
    pauses,
    waitingOpsMax,
    closeTimeoutMs,
    core,
  });
  const hint = ignoredVariableHint(endpoints, process.env);
  // These modules load while the connection opens. Loading them on first use would let a later call
  // overtake the first call.
  const [{ createCommands }, { createServices }] = await Promise.all([
    import('../commands/commands.js'),
    import('../grpc/client-services.js'),
    options.lazy || firstNode(core, options.connectTimeoutMs ?? timeoutMsDefault, hint),
  ]);
  return new Cashe(core, {
    values: options.values ?? 'string',
    timeoutMs,
    pauses,
    closeTimeoutMs,
    appVersion: options.appVersion || process.env['CASHE_APP_VERSION'],
    failOpen: options.failOpen,
    nearMaxBytes: options.nearMaxBytes,
    time: { ...realTimers, wallMs, fraction: randomFraction },
    startSpan: spanStarter(),
    createWatches: () => {
      const { readFrom = 'leader' } = options;
      const preferred = () => (readFrom === 'leader' ? soleLeaderOf(core.status()) : undefined);
      const ports = { core, preferred, time: realTimers, fraction: randomFraction };
      const connector = streamConnectorOf(watchMethod, pool);
      const watches = new Watches({ ...ports, connector });
      core.onStatus(() => watches.reconsider());
      return watches;
    },
    loadSubscriptions: async () => {
      const { grpcSubscriptions } = await import('../streams/subscribe/grpc-subscriptions.js');
      return grpcSubscriptions(core, pool);
    },
    createCommands,
    createCaching,
    Invalidations,
    Locks,
    createServices,
    rpcs: pool,
  });
}

/**
 * Warns once that two endpoints serve different data. The client cannot know which data is right,
 * so the warning advises only checks.
 */
function mismatchWarner(): (address: string, message: string) => void {
  const warn = warnerOf('CASHE_CLUSTER_MISMATCH');
  return (address, message) =>
    warn(
      `the endpoint ${address} leads to other data than this client has been using: ` +
        `${JSON.stringify(message)}. Clients on different sides do not see each other's writes. ` +
        "Unless you expected this, compare 'cashe status' on every endpoint, " +
        'and keep all data directories',
    );
}

function firstNode(core: Core, timeoutMs: number, hint: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (code: CasheErrorCode, message: string): void => {
      settle();
      core.close(() => reject(new CasheError(code, message, { outcome: 'notCommitted' })));
    };
    const expire = (): void => {
      const failure = core.lastFailure();
      const code = failure?.code === 'CLUSTER_MISMATCH' ? failure.code : failure?.httpCode;
      const reason = failure === undefined ? '' : ` (${failure.message})`;
      fail(code ?? 'UNAVAILABLE', `no node responded within ${timeoutMs} ms${reason}${hint}`);
    };
    const cancelTimer = realTimers.after(timeoutMs, expire, true);
    // Fail immediately if the nodes reject the credentials, since retrying cannot help.
    const unsubscribe = core.onStatus(() => {
      const rejection = core.rejection();
      if (rejection !== undefined) fail(rejection.code, rejection.message);
    });
    const settle = (): void => {
      cancelTimer();
      unsubscribe();
    };
    core.onceReady(() => {
      settle();
      resolve();
    });
  });
}

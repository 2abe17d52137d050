import { quoted, redactAddress } from '@cashe/codec';
import { Cashe } from './api/cashe.js';
import type { ValueFormat } from './api/values.js';
import { CasheError, type CasheErrorCode, type Core, createCore } from './core/index.js';
import { realTimers } from './core/real-timers.js';
import { endpointsFrom } from './options/cluster-file.js';
import { connectOptionsOf, coreOptionsOf } from './options/connect-options.js';
import { ignoredVariableHint } from './options/connection-url.js';
import { invalid } from './options/known-options.js';
import type { ConnectOptions } from './options/options.js';
import { NodeRandom, nodeClock, nodeScheduler } from './platform/node-ports.js';
import { spanStarter } from './platform/tracing.js';
import { endpointOf } from './transport/endpoint.js';
import { GrpcConnector } from './transport/session-connector.js';
import { StreamConnector, watchMethod } from './transport/stream-connector.js';
import { TlsSource } from './transport/tls-source.js';

export const timeoutMsDefault = 5_000;

/**
 * Connects to a cluster through any of its nodes. Resolves as soon as one node responds, or
 * immediately with `lazy`. Unreachable nodes are retried until `connectTimeoutMs`.
 *
 * The cluster is given by `endpoints`, by `config`, or by a URL such as
 * `cashe://host1:3000,host2:3000` (`cashes://` for TLS). The default is the URL in the environment
 * variable `CASHE_URL`, and without that `localhost:3000`.
 */
export function connect(
  options?: ConnectOptions<'string'> & { readonly values?: 'string' | undefined },
): Promise<Cashe<'string'>>;
export function connect(
  url: string | URL | undefined,
  options?: ConnectOptions<'string'> & { readonly values?: 'string' | undefined },
): Promise<Cashe<'string'>>;
export function connect<F extends ValueFormat>(
  url: string | URL | undefined,
  options: ConnectOptions<F> & { readonly values: F },
): Promise<Cashe<F>>;
export function connect<F extends ValueFormat>(
  options: ConnectOptions<F> & { readonly values: F },
): Promise<Cashe<F>>;
export async function connect(
  first?: string | URL | ConnectOptions,
  second?: ConnectOptions,
): Promise<Cashe<ValueFormat>> {
  const options = connectOptionsOf(first, second, process.env['CASHE_URL']);
  const endpoints = await endpointsOf(options);
  const tls = options.tls ? new TlsSource(options.tls) : undefined;
  // Fails early if the TLS files are unreadable or invalid.
  await tls?.frame();
  const coreOptions = coreOptionsOf(options, endpoints);
  const core = createCore(
    {
      clock: nodeClock,
      scheduler: nodeScheduler(),
      random: new NodeRandom(),
      connector: new GrpcConnector(tls, options.token),
    },
    coreOptions,
  );
  const hint = ignoredVariableHint(endpoints, process.env);
  // The commands load while the connection opens. Loading them on first use would let a later call
  // overtake the first command.
  const [{ createCommands }] = await Promise.all([
    import('./commands/commands.js'),
    options.lazy || firstNode(core, options.connectTimeoutMs ?? timeoutMsDefault, hint),
  ]);
  return new Cashe(core, {
    values: options.values ?? 'string',
    timeoutMs: options.timeoutMs ?? timeoutMsDefault,
    pauses: options.timeoutMs === undefined ? core.pauses : undefined,
    closeTimeoutMs: coreOptions.closeTimeoutMs,
    failOpen: options.failOpen,
    time: realTimers,
    startSpan: spanStarter(),
    watches: {
      connector: new StreamConnector(watchMethod, tls, options.token),
      fraction: Math.random,
    },
    loadSubscriptions: async () => {
      const { grpcSubscriptions } = await import('./subscribe/grpc-subscriptions.js');
      return grpcSubscriptions(core, tls, options.token);
    },
    createCommands,
    loadAdmin: async () => {
      const { AdminClient } = await import('./admin/admin-client.js');
      const { token, clusterId, timeoutMs = timeoutMsDefault } = options;
      const status = () => core.status();
      return new AdminClient({ endpoints, tls, token, timeoutMs, clusterId, status });
    },
  });
}

export async function endpointsOf({ endpoints = [], config }: ConnectOptions): Promise<string[]> {
  const fromFile = config === undefined ? [] : await endpointsFrom(config);
  // `:3000` means localhost, as in the server's configuration. `dns:///` is gRPC's default scheme.
  const all = [...endpoints, ...fromFile].map((one) =>
    one.replace(/^dns:(\/\/\/)?(?=.+:)/, '').replace(/^:/, 'localhost:'),
  );
  if (all.length === 0) throw invalid('connect needs endpoints or a config file');
  const unreadable = all.find((one) => endpointOf(one) === undefined);
  if (unreadable === undefined) return [...new Set(all)];
  const hint = /^\w+:\/\//.test(unreadable) ? '; pass a cashe:// URL as the first argument' : '';
  const shown = quoted(redactAddress(unreadable));
  throw invalid(`${shown} is not a valid endpoint: use host:port, such as localhost:3000${hint}`);
}

function firstNode(core: Core, timeoutMs: number, hint: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (code: CasheErrorCode, message: string): void => {
      settle();
      core.close(() => reject(new CasheError(code, message, { outcome: 'notCommitted' })));
    };
    const expire = (): void => {
      const failure = core.lastFailure();
      const code = failure?.code === 'CLUSTER_MISMATCH' ? failure.code : 'UNAVAILABLE';
      const reason = failure === undefined ? '' : ` (${failure.message})`;
      fail(code, `no node responded within ${timeoutMs} ms${reason}${hint}`);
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

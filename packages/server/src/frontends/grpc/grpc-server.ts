/** The client port of a node: serves the `cashe.v1` services, health and reflection over gRPC. */

import { MESSAGE_BYTES_LIMIT } from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';
import type { HostPort } from '@cashe/frontend/address';
import type { Logger } from '@cashe/host';
import { ClusterService as clusterDefinition, HealthService, LocksService } from '@cashe/proto';
import { Server, type ServerOptions } from '@grpc/grpc-js';
import type { GrpcLimits } from '../../config/grpc-limits.js';
import { connectionOrigins } from '../../net/connection-origins.js';
import { addErrorInfo } from '../../net/error-info.js';
import type { ShareWithReserve } from '../../net/file-share.js';
import { rejectCompressedFlag } from '../../net/grpc-js/compressed-flag.js';
import { listenOnThreads } from '../../net/grpc-threads/listen.js';
import { type ListeningPort, type ListenOptions, listen } from '../../net/listener.js';
import { quietly } from '../../net/quietly.js';
import { RejectionLog } from '../../net/rejections.js';
import type { IoPool } from '../../net/threads/pool.js';
import type { PortTls } from '../../net/tls-acceptor.js';
import { TrafficGuard, type TrafficRejection } from '../../net/traffic-guard.js';
import { realScheduler } from '../../system/real-time.js';
import { packageVersion } from '../../system/version.js';
import type { FrontendLoad } from '../../telemetry/metrics/sources.js';
import type { Relay, RelayHandler } from '../../wire/relay.js';
import { CommandRunner } from '../shared/commands/execute.js';
import type { Dispatcher } from '../shared/dispatcher.js';
import type { Overview } from '../shared/overview/overview.js';
import type { Subscriptions } from '../shared/subscriptions/subscriptions.js';
import { ClusterService } from './cluster-service.js';
import { shedCallsWhileCutOff } from './cut-off.js';
import { addDataServices } from './data-services.js';
import { Health } from './health.js';
import { LockService } from './locks/lock-service.js';
import type { NodeConfiguration } from './node-configuration.js';
import { callOrigins, callPrincipals } from './principal.js';
import { addReflection, reflectionPaths } from './reflection.js';
import { relayHandler } from './relayed-calls.js';
import { SessionService, sessionPath } from './session-service.js';
import { toStatus } from './status.js';
import { EssentialStreamGuard, StreamGuard, type StreamKind } from './stream-guard.js';
import { serveSubscribe, subscribeMethod } from './subscribe-service.js';
import { UnaryMethods } from './unary-methods.js';
import { serveWatch, watchMethod } from './watch-service.js';

interface GrpcServerOptions {
  readonly dispatcher: Dispatcher;
  readonly subscriptions: Subscriptions;
  /** The node's runtime settings. The dispatcher reads the same limits object. */
  readonly configuration: NodeConfiguration;
  readonly log: Logger;
  /** The configured maximum of the election timeout. */
  readonly electionMs?: number;
  readonly cutOffCalls?: 'auto' | 'fail' | 'wait' | undefined;
  /** Software version reported by Status. Default: this package's version. */
  readonly version?: string;
  /** undefined: the port is plaintext. */
  readonly tls?: PortTls | undefined;
  /** undefined: connections are served on the main thread. */
  readonly io?: IoPool | undefined;
  /** Its reserve is for `adminPaths`. */
  readonly files?: ShareWithReserve | undefined;
  /**
   * Relays calls to other members. Without it, this node serves only its own status and backups of
   * the groups that it leads.
   */
  readonly relay?: Relay | undefined;
  /** Without it, GetOverview is unavailable. */
  readonly overview?: Overview | undefined;
}

/** Kept low because each backup stream reads the disk at full speed. */
const backupStreamsMax = 4;

/** The calls of operators, joining nodes and probes. Every SDK client watches the topology. */
const adminPaths: ReadonlySet<string> = new Set(
  [...Object.values(clusterDefinition), HealthService.check]
    .filter((method) => method !== clusterDefinition.watchTopology)
    .map(({ path }) => path),
);

export class GrpcServer {
  /** Serves the calls that other members relay to this node. */
  readonly serveRelayed: RelayHandler;
  readonly #dispatcher: Dispatcher;
  readonly #limits: GrpcLimits;
  readonly #log: Logger;
  readonly #tls: PortTls | undefined;
  readonly #io: IoPool | undefined;
  readonly #files: ShareWithReserve | undefined;
  readonly #server: Server;
  readonly #sessions: SessionService;
  readonly #health: Health;
  readonly #unary: UnaryMethods;
  readonly #guards: readonly StreamGuard[];
  readonly #stopShedding: () => void;
  readonly #unsubscribe: () => void;
  readonly #originOf = connectionOrigins();
  #listener: ListeningPort | undefined;
  #drained: Promise<void> | undefined;

  constructor(options: GrpcServerOptions) {
    const { dispatcher, configuration, log, version = packageVersion() } = options;
    const { calls, authenticator, reporters } = dispatcher;
    const { limits } = configuration;
    this.#dispatcher = dispatcher;
    this.#limits = limits;
    this.#log = log;
    this.#tls = options.tls;
    this.#io = options.io;
    this.#files = options.files;
    const originOf = callOrigins(this.#originOf);
    const principalOf = callPrincipals(dispatcher, originOf);
    this.#server = new Server(serverOptions(limits));
    const unary = new UnaryMethods(this.#server, {
      dispatcher,
      originOf: this.#originOf,
      log,
      limits,
      callers: new WeakMap(),
      movesOn: (connection): boolean =>
        options.cutOffCalls === 'fail' || health.isWatching(connection),
    });
    this.#unary = unary;
    const scheduler = realScheduler;
    this.#sessions = new SessionService({
      server: this.#server,
      dispatcher,
      limits,
      scheduler,
      originOf: this.#originOf,
      messageBytesMax: MESSAGE_BYTES_LIMIT,
    });
    this.#health = new Health(calls);
    this.#stopShedding =
      options.cutOffCalls === 'wait'
        ? (): void => undefined
        : shedCallsWhileCutOff(dispatcher, options.electionMs ?? 0);
    const guard = (name: StreamKind): StreamGuard =>
      new StreamGuard(name, () => limits.watchStreamsMax, originOf, reporters);
    const [watches, topology, backups, health, reflection] = [
      guard('watch'),
      new EssentialStreamGuard('topology', () => limits.watchStreamsMax, originOf, reporters),
      new StreamGuard('backup', () => backupStreamsMax, originOf, reporters),
      new EssentialStreamGuard('health', () => limits.watchStreamsMax, originOf, reporters),
      guard('reflection'),
    ];
    // The quotas on channels and on the port's streams already limit subscriptions.
    const subscribers = new StreamGuard('subscribe', () => Number.POSITIVE_INFINITY, originOf);
    this.#guards = [watches, subscribers, topology, backups, health, reflection];
    const commands = new CommandRunner(dispatcher);
    this.#server.addService(
      { watch: watchMethod, subscribe: subscribeMethod },
      {
        watch: serveWatch(dispatcher, watches, principalOf),
        subscribe: serveSubscribe(options.subscriptions, subscribers, principalOf),
      },
    );
    addDataServices({ limits, unary, commands });
    const isTls = options.tls !== undefined;
    new LockService({ dispatcher, unary, watches, principalOf, isTls }).addToServer(this.#server);
    const streams = { watches: topology, backups };
    const cluster = { dispatcher, unary, ...streams, configuration, version, principalOf };
    const { relay, overview } = options;
    new ClusterService({ ...cluster, relay, overview }).addToServer(this.#server);
    this.serveRelayed = relayHandler(dispatcher, version, backupStreamsMax, overview);
    this.#health.addToServer(this.#server, health);
    addReflection(this.#server, reflection);
    // The topology listener also fires when the access policy changes.
    this.#unsubscribe = calls.onTopology(() => this.#sessions.endRevoked(authenticator));
  }

  /**
   * Listens on the same port number at every address and returns that port. Call it once. Rejects
   * with AddressInUseError or BindError, in which case no address stays bound.
   */
  async bind(addresses: readonly HostPort[]): Promise<number> {
    const limits = this.#limits;
    const { windowBytes } = limits;
    const rejections = new RejectionLog(this.#log, 'client', this.#dispatcher.reporters);
    const options: ListenOptions = {
      server: this.#server,
      tls: this.#tls,
      limits,
      addresses,
      files: this.#files,
      windowBytes,
      keepalive: { intervalMs: limits.keepaliveMs, timeoutMs: limits.keepaliveTimeoutMs },
      onRejected: (rejection) => rejections.note(rejection),
      onAged: (connection, isRevoked) => this.#retire(connection, isRevoked),
      onRefused: (address, connectionsMax) => this.#onRefused({ address, connectionsMax }),
    };
    this.#listener = await (this.#io === undefined
      ? listen(options)
      : listenOnThreads(this.#io, { ...options, connectionOptions: connectionOptions(limits) }));
    this.#guardTraffic(rejections);
    if (!this.#listener.hasLargeWindow) {
      this.#log.warn('the HTTP/2 receive window could not be raised: uploads will be slow');
    }
    return this.#listener.port;
  }

  #onRefused(fields: Readonly<Record<string, unknown>>): void {
    this.#dispatcher.reporters?.rejected('connections');
    this.#log.warn('a connection was refused', fields);
  }

  #retire(connection: object, isRevoked: boolean): void {
    this.#sessions.retire(connection, isRevoked);
    for (const guard of this.#guards) guard.endOn(connection, aged);
  }

  #guardTraffic(rejections: RejectionLog): void {
    const logRejection = quietly((reason: TrafficRejection) => {
      this.#log.warn('client stream reset', { reason });
    });
    const files = this.#files;
    const onRefused = quietly(() => this.#onRefused({ connectionsMax: files?.connectionsMax }));
    const guard = new TrafficGuard({
      mayCall: (origin, path, stream) => {
        if (files?.isInReserve(origin) !== true) return true;
        if (adminPaths.has(path)) stream.once('close', files.beginCall(origin));
        else onRefused();
        return adminPaths.has(path);
      },
      limits: this.#limits.traffic,
      originOf: this.#originOf,
      turns: this.#dispatcher,
      streamingPaths: new Set([sessionPath, ...reflectionPaths]),
      watchPaths: [
        watchMethod.path,
        subscribeMethod.path,
        clusterDefinition.watchTopology.path,
        HealthService.watch.path,
        LocksService.observe.path,
      ],
      watchesPerConnectionMax: this.#limits.callsPerConnectionMax,
      freePath: HealthService.watch.path,
      onClosing: ({ address }, detail) =>
        rejections.note({ reason: 'resets', remote: address, detail }),
      onRefused: (reason) => {
        this.#dispatcher.reporters?.rejected(reason);
        logRejection(reason);
      },
      serve: (stream, headers) =>
        this.#sessions.serve(stream, headers) || this.#unary.serve(stream, headers),
      checkGzipCaller: (origin, { authorization }) => {
        const caller = this.#dispatcher.authenticator.authenticateKnown(origin, authorization);
        if (caller.ok) return undefined;
        this.#dispatcher.reporters?.rejected('unauthenticated');
        return toStatus(caller.failure);
      },
    });
    if (!guard.watch(this.#server)) {
      this.#log.warn('client buffer limits are not enforced: unsupported grpc-js version');
    }
  }

  load(): FrontendLoad {
    const guarded = this.#guards.map(({ name, count }) => ({ kind: name, count }));
    return {
      connections: this.#listener?.connectionCount ?? 0,
      unaryCalls: this.#dispatcher.openCount,
      opsBytes: this.#dispatcher.load.total,
      streams: [{ kind: 'session', count: this.#sessions.count }, ...guarded],
    };
  }

  /** Makes health checks report NOT_SERVING ahead of a shutdown. Calls are still served. */
  announceStop(): void {
    this.#health.stop();
    this.#stopShedding();
  }

  /**
   * Graceful shutdown: reports NOT_SERVING, rejects new connections and calls, waits up to
   * `deadlineMs` for in-flight calls of every frontend, then closes the port and the dispatcher.
   */
  drain(deadlineMs: number): Promise<void> {
    this.#drained ??= this.#drain(deadlineMs);
    return this.#drained;
  }

  /** Whether `drain` has begun, and no client waits for anything but the removal of a member. */
  get isDrained(): boolean {
    return this.#drained !== undefined && this.#sessions.count === 0 && !this.#dispatcher.isServing;
  }

  /** Closes everything immediately; in-flight calls get no response. */
  forceClose(): void {
    this.announceStop();
    this.#unsubscribe();
    this.#listener?.close();
    this.#server.forceShutdown();
    this.#listener?.destroy();
    // Not awaited: closing the dispatcher's sessions has its own timeout.
    this.#dispatcher
      .close()
      .catch((error: unknown) => this.#log.error('closing failed', { error }));
  }

  async #drain(deadlineMs: number): Promise<void> {
    this.announceStop();
    this.#listener?.close();
    for (const guard of this.#guards) guard.endAll(stopping);
    this.#sessions.drain();
    const { promise: deadline, cancel } = timeout(deadlineMs);
    const connections = this.#listener?.drain();
    const calls = new Promise<void>((resolve) => this.#dispatcher.onIdle(resolve));
    const session = calls.then(() => this.#dispatcher.close());
    const end = await Promise.race([Promise.all([connections, session]), deadline]);
    cancel();
    if (end !== 'deadline') return;
    this.#log.warn('calls were still in flight at the end of the drain time', { deadlineMs });
    this.#dispatcher.endAll(stopped);
    // Wait one event-loop iteration so that the error responses are flushed.
    await new Promise((resolve) => setImmediate(resolve));
    this.forceClose();
  }
}

const stopping: CallFailure = {
  code: 'UNAVAILABLE',
  outcome: 'notCommitted',
  message: 'this node is stopping; use another one',
};

const aged: CallFailure = {
  code: 'UNAVAILABLE',
  outcome: 'notCommitted',
  message: 'this connection has reached its maximum age: reconnect',
};

const stopped: CallFailure = {
  code: 'UNAVAILABLE',
  outcome: 'unknown',
  message: 'this node stopped before the call completed',
};

function serverOptions(limits: GrpcLimits): ServerOptions {
  return {
    ...connectionOptions(limits),
    'grpc.max_receive_message_length': MESSAGE_BYTES_LIMIT,
    interceptors: [rejectCompressedFlag, addErrorInfo],
  };
}

function connectionOptions(limits: GrpcLimits): ServerOptions {
  return {
    // Clients silently queue calls at this limit, so streams that never end get only half of it.
    'grpc.max_concurrent_streams': Math.min(2 * limits.callsPerConnectionMax, 2 ** 32 - 1),
    'grpc.max_connection_idle_ms': limits.connectionIdleMs,
    // Channelz is unused here, and its per-connection state was seen to leak memory.
    'grpc.enable_channelz': 0,
  };
}

interface Timeout {
  readonly promise: Promise<'deadline'>;
  cancel(): void;
}

function timeout(ms: number): Timeout {
  let cancel = (): void => undefined;
  const promise = new Promise<'deadline'>((resolve) => {
    const timer = setTimeout(() => resolve('deadline'), ms);
    cancel = () => clearTimeout(timer);
  });
  return { promise, cancel };
}

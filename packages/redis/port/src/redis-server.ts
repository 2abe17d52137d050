/** The Redis frontend: accepts connections and closes them when they may no longer be served. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { CommandArgs, Reply } from '@cashe/codec';
import { SplitHold } from '@cashe/codec';
import type { ClientIdentity, ClientSocket } from '@cashe/frontend';
import { type FrontendNode, Isolation, type Refusals, type SocketPort } from '@cashe/frontend';
import type { HostPort } from '@cashe/frontend/address';
import { realClock } from '@cashe/frontend/system';
import { ANONYMOUS, originAt } from '@cashe/host';
import { textReply } from './commands/clients.js';
import { type CommandParts, connectionCommands } from './commands/index.js';
import { usedBytesOf } from './commands/info/memory.js';
import { infoText } from './commands/info/text.js';
import { Connection } from './connection.js';
import { encodeError } from './error-replies.js';
import { PortState, type PortStateOptions } from './port-state.js';
import { Replication } from './replication.js';
import { Routes } from './routes.js';

interface RedisServerOptions
  extends Omit<PortStateOptions, 'isTls'>,
    Omit<CommandParts, 'port' | 'connections' | 'replication'>,
    Pick<FrontendNode, 'openSockets'> {}

export type PortKind = 'plain' | 'sentinel' | 'cluster';

/** How often the statistics are sampled and the connections are checked. */
const SWEEP_MS = 1_000;
/** How long a stopping node still sends MOVED. A closed port leaves go-redis with its old map. */
const REDIRECT_MS = 2_000;
const DRAIN_POLL_MS = 5;
const ISOLATED = encodeError('TRYAGAIN this node cannot reach a leader: use another node');
const NEEDS_TLS = 'this port speaks TLS: use rediss://';
const refusals: Refusals = {
  overLimit: encodeError('ERR max number of clients reached'),
  plainOnTls: { response: encodeError(`ERR ${NEEDS_TLS}`), detail: NEEDS_TLS },
  certificate: { prefix: '-NOAUTH ', suffix: '\r\n' },
};

export class RedisServer {
  /** Runs INFO for a script, which has no connection. */
  readonly info: (args: CommandArgs) => Reply;
  readonly infoText: (sections: readonly string[]) => string;
  readonly #port: PortState;
  readonly #routes: Routes<Connection>;
  readonly #sockets: SocketPort;
  readonly #connections = new Set<Connection>();
  /** When the client certificate of a connection expires, in Unix ms. */
  readonly #expiries = new WeakMap<Connection, number>();
  /** When a connection was first seen to need AUTH, which can also be after a RESET. */
  readonly #anonymousSince = new WeakMap<Connection, number>();
  readonly #sweeper: NodeJS.Timeout;
  readonly #unsubscribe: () => void;
  #tcpPort = 0;
  #isStopping = false;
  #isShedding = false;
  readonly #isolation: Isolation;

  constructor(options: RedisServerOptions) {
    const { dispatcher } = options;
    this.#sockets = options.openSockets({
      lingerMs: options.limits.lingerMs,
      refusals,
      onOpened: (socket, identity) => this.#serve(socket, identity),
      onOverLimit: () => {
        this.#port.statistics.rejectedConnections += 1;
      },
    });
    const port = new PortState({ ...options, isTls: this.#sockets.isTls });
    this.#port = port;
    this.#isolation = new Isolation(dispatcher.calls);
    const connections = this.#connections;
    const replication = new Replication({ ...options, calls: dispatcher.calls });
    const parts = { ...options, port, connections, replication };
    this.#routes = new Routes(connectionCommands(parts));
    this.infoText = (sections) =>
      infoText(parts, { routes: this.#routes, tcpPort: this.#tcpPort }, sections);
    this.info = (args) => textReply(this.infoText(args.slice(1)));
    this.#sweeper = setInterval(
      () => dispatcher.contain('redis', () => this.#sweep()),
      SWEEP_MS,
    ).unref();
    const refresh = (): void => dispatcher.contain('redis', () => this.#refresh());
    // The topology listener also fires when the access policy changes.
    const stops = [
      dispatcher.calls.onTopology(refresh),
      dispatcher.calls.onServing(refresh),
      dispatcher.checkWritersAfterHang(
        () => [...connections].filter((one) => one.hasWriteInDoubt()).length > 0,
      ),
      () => this.#isolation.close(),
      dispatcher.calls.onPaused((pause) => this.#port.slowLog.addPause(pause)),
    ];
    this.#unsubscribe = () => {
      for (const stop of stops) stop();
    };
  }

  get connectionCount(): number {
    return this.#sockets.connectionCount;
  }

  get isIsolated(): boolean {
    return this.#isolation.durationMs() > this.#port.limits.isolationMs;
  }

  /** Listens at every address and returns the port. */
  async bind(addresses: readonly HostPort[], kind: PortKind = 'plain'): Promise<number> {
    const port = await this.#sockets.bind(addresses);
    if (kind === 'sentinel') this.#port.sentinelPort = port;
    else if (kind === 'cluster') this.#port.clusterPort = port;
    else this.#tcpPort = port;
    return port;
  }

  /**
   * Closes each connection after the replies to the commands that it has started. Commands without
   * a reply have then not run, so a client may resend them. After `deadlineMs`, commands in flight
   * get an error.
   */
  async drain(deadlineMs: number): Promise<void> {
    const untilMs = realClock.nowMs() + deadlineMs;
    const redirected = [...this.#connections].flatMap(({ redirects }) => redirects ?? []);
    for (const one of redirected) one.isReloadDue = true;
    if (redirected.length > 0) await sleep(Math.min(REDIRECT_MS, deadlineMs / 4));
    this.#stopAccepting();
    for (const connection of this.#connections) connection.retire();
    const isDone = (): boolean => [...this.#connections].every(({ socket }) => !isBusy(socket));
    while (!isDone() && realClock.nowMs() < untilMs) await sleep(DRAIN_POLL_MS);
    for (const connection of this.#connections) {
      connection.pipeline.dropUnsent();
      connection.pipeline.abort('this node is stopping');
    }
    // Let the error replies reach the sockets.
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Closes all connections at once. */
  close(): void {
    this.#stopAccepting();
    this.#unsubscribe();
    clearInterval(this.#sweeper);
    this.#sockets.close();
  }

  #stopAccepting(): void {
    this.#isStopping = true;
    this.#sockets.stopAccepting();
  }

  #serve(socket: ClientSocket, { principal, remote, expiryMs }: ClientIdentity): void {
    if (this.#isStopping) {
      socket.destroy();
      return;
    }
    const peer = originAt(principal ?? ANONYMOUS, remote);
    const connection = new Connection(socket, peer, this.#port, this.#routes);
    this.#connections.add(connection);
    if (expiryMs !== undefined) this.#expiries.set(connection, expiryMs);
    socket.on('close', () => this.#connections.delete(connection));
  }

  #refresh(): void {
    const { dispatcher, needsAuthentication, monitors } = this.#port;
    this.#port.refresh();
    // Suspend automatic shard splits. Redis clients use arbitrary keys together in transactions and
    // scripts, which fail once those keys are on different shards.
    dispatcher.calls.holdSplits(SplitHold.REDIS_PORT);
    const isNowClosed = this.#port.needsAuthentication && !needsAuthentication;
    for (const connection of this.#connections) {
      const isRevoked = dispatcher.authenticator.revocation(connection.caller) !== undefined;
      const hasSubscribed = connection.subscriptions > 0 && !connection.isAuthenticated;
      const hasLostAdmin =
        monitors.clients.has(connection) && !this.#port.isAdmin(connection.origin.principal);
      if (isRevoked || hasLostAdmin || (isNowClosed && hasSubscribed)) connection.close();
    }
  }

  #sweep(): void {
    const { commandLog, dispatcher, monitors, statistics } = this.#port;
    const nowMs = realClock.nowMs();
    statistics.sample(nowMs);
    statistics.noteUsage(usedBytesOf(dispatcher.calls.status()));
    void commandLog.setMonitoring(monitors.clients.size + monitors.startingCount > 0);
    this.#shedIfIsolated(nowMs);
    this.#checkCredentials(nowMs);
  }

  /**
   * A node that is cut off from the majority closes its connections, because their clients look for
   * another node only then. A new connection gets the same time, so that tools still work.
   */
  #shedIfIsolated(nowMs: number): void {
    const { limits, log } = this.#port;
    const wasShedding = this.#isShedding;
    this.#isShedding = this.isIsolated;
    if (!this.#isShedding) return;
    const connections = this.#connections.size;
    if (!wasShedding) log.warn('closing Redis connections: no leader', { connections });
    const mayFinish = this.#isolation.durationMs() < 2 * limits.isolationMs;
    for (const connection of this.#connections) {
      if (nowMs - connection.openedMs <= limits.isolationMs) continue;
      // Without the rest of its errors, the client would resend its whole pipeline.
      if (mayFinish && connection.pipeline.hasTimedOut && connection.hasMoreCommands) continue;
      if (connection.isWorker) this.#port.outages.noteDroppedWorker(connection);
      connection.retire();
      // Otherwise its waiting commands would time out one after another.
      connection.guarded<void>(() => connection.pipeline.failUnsent(ISOLATED))();
    }
  }

  #checkCredentials(nowMs: number): void {
    const { firstRequestTimeoutMs } = this.#port.portLimits;
    const wallMs = realClock.wallMs();
    if (!this.#port.needsAuthentication && !this.#port.isTls) return;
    for (const connection of this.#connections) {
      const { isAuthenticated, peer } = connection;
      const sinceMs = this.#anonymousSince.get(connection) ?? nowMs;
      if (isAuthenticated) this.#anonymousSince.delete(connection);
      else this.#anonymousSince.set(connection, sinceMs);
      if (!isAuthenticated && nowMs - sinceMs > firstRequestTimeoutMs) {
        const detail = `no AUTH within ${firstRequestTimeoutMs} ms`;
        this.#sockets.reportTimeout(peer.address, detail);
        connection.socket.destroy();
      } else if (wallMs > (this.#expiries.get(connection) ?? wallMs)) {
        connection.close();
      }
    }
  }
}

/** Whether the connection has replies to produce or to send. */
function isBusy(socket: ClientSocket): boolean {
  return !socket.writableEnded || socket.writableLength > 0;
}

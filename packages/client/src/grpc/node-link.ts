/** Keeps a grpc-js channel to one address. The channel is usable while its topology watch is. */
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { ClusterClient, credentials, Metadata, type WatchTopologyResponse } from '@cashe/proto';
import { RpcError } from '../admin/rpc-error.js';
import { Backoff } from '../core/connections/backoff.js';
import { coreDefaults } from '../core/options.js';
import { realTimers } from '../core/real-timers.js';
import { randomFraction } from '../platform/unpatched.js';
import type { AddressOrder } from '../transport/address-order.js';
import { Connection } from '../transport/connection.js';
import { endpointOf } from '../transport/endpoint.js';
import { explained } from '../transport/explain.js';
import { expectingServer } from '../transport/server-identity.js';
import type { TlsSettings, TlsSource } from '../transport/tls-source.js';
import type { Authorization } from '../transport/token.js';
import { lossOf, rpcErrorOf } from './failure.js';
import type { ClientOptions } from './types.js';

const MIB = 1024 * 1024;
/** For a connection whose pings wait behind large requests on a slow network. */
const patient: ClientOptions = { 'grpc.keepalive_timeout_ms': 60_000 };
const defaults: ClientOptions = {
  // A silent node is given up within 4 s, which leaves a call time for another node.
  'grpc.keepalive_time_ms': 1_000,
  'grpc.keepalive_timeout_ms': 3_000,
  'grpc.max_receive_message_length': -1,
  // A ping's response may have to wait behind this much.
  'grpc-node.flow_control_window': MIB,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.enable_http_proxy': 0,
};

export interface LinkSettings {
  readonly tls: TlsSource | undefined;
  readonly authorization: Authorization;
  readonly order: AddressOrder;
  readonly clientOptions: ClientOptions;
}

export class NodeLink {
  readonly address: string;
  /** Defined while the link is usable. */
  topology: WatchTopologyResponse | undefined;
  /** Any generated client has the generic methods that make all calls. */
  channel: ClusterClient | undefined;
  authorization: string | undefined;
  /** Why the link is not usable, once a connection has failed. */
  failure: RpcError | undefined;
  dialledMs = 0;
  bytesInFlight = 0;
  #isCongested = false;
  readonly #settings: LinkSettings;
  readonly #onChange: () => void;
  readonly #backoff: Backoff;
  /** Ends the current connection, or the pause before the next one. */
  #end: () => void = () => undefined;

  constructor(address: string, settings: LinkSettings, onChange: () => void) {
    const { reconnectMinMs, reconnectMaxMs } = coreDefaults;
    this.address = address;
    this.#settings = settings;
    this.#onChange = onChange;
    this.#backoff = new Backoff(reconnectMinMs, reconnectMaxMs, { fraction: randomFraction });
    this.#connect();
  }

  /** Calls that are in flight go on. */
  close(): void {
    this.#end();
    this.topology = undefined;
  }

  reconnect(failure: RpcError): void {
    this.close();
    this.failure = failure;
    this.#end = realTimers.after(this.#backoff.nextMs(), () => this.#connect());
  }

  /** A call has lost its connection. With much data in flight, the network may only be slow. */
  noteDrop(): void {
    this.#isCongested ||= this.bytesInFlight >= MIB;
  }

  /** Reads the token again, and returns whether it differs from the one that was rejected. */
  async renewToken(rejected: string | undefined): Promise<boolean> {
    this.authorization = await this.#readToken().catch(() => this.authorization);
    return this.authorization !== rejected;
  }

  #connect(): void {
    const ended = new AbortController();
    this.dialledMs = realTimers.nowMs();
    const fail = (error: unknown): void => {
      if (ended.signal.aborted) return;
      const reason = explained(error, this.address, this.#settings.tls !== undefined);
      this.reconnect(
        error instanceof RpcError ? error : new RpcError(this.address, 'UNAVAILABLE', reason),
      );
      this.#onChange();
    };
    const cancelTimer = realTimers.after(coreDefaults.connectTimeoutMs, () =>
      fail(`no response within ${coreDefaults.connectTimeoutMs} ms`),
    );
    this.#end = () => {
      cancelTimer();
      ended.abort();
    };
    this.#watch(ended.signal, cancelTimer).catch(fail);
  }

  /** Rejects when the connection ends. */
  async #watch(ended: AbortSignal, onResponse: () => void): Promise<never> {
    const tls = await this.#settings.tls?.frame();
    const authorization = await this.#readToken();
    ended.throwIfAborted();
    const channel = this.#channelTo(await this.#probe(tls, ended), tls);
    ended.throwIfAborted();
    const metadata = new Metadata();
    if (authorization !== undefined) metadata.set('authorization', authorization);
    const watch = channel.watchTopology({}, metadata);
    [this.channel, this.authorization] = [channel, authorization];
    ended.addEventListener('abort', () => {
      watch.cancel();
      channel.close();
    });
    watch.on('data', (topology: WatchTopologyResponse) => {
      if (ended.aborted) return;
      onResponse();
      this.topology = topology;
      this.#onChange();
      // The router rejects the node of another cluster, which must not be redialled in a loop.
      if (!ended.aborted) this.#backoff.reset();
    });
    return new Promise((_, reject) => {
      watch.on('error', (error) =>
        reject((this.topology ? lossOf : rpcErrorOf)(error, this.address)),
      );
      watch.on('status', () => reject(new Error('the node ended the topology watch')));
    });
  }

  /**
   * Returns an IP address at which the node completes a handshake. grpc-js cannot cancel a pending
   * connection, so one to a hung or firewalled node would keep the process alive after `close`.
   */
  async #probe(tls: TlsSettings | undefined, signal: AbortSignal): Promise<string> {
    const endpoint = endpointOf(this.address)!;
    const connection = new Connection(endpoint, tls, this.#settings.order);
    try {
      const { session } = connection;
      const closed = once(session, 'close', { signal }).then(() => {
        throw new Error('the connection was closed during the handshake');
      });
      await Promise.race([once(session, 'remoteSettings'), closed]);
      const ip = session.socket.remoteAddress ?? '';
      return isIPv6(ip) ? `ipv6:[${ip}]:${endpoint.port}` : `ipv4:${ip}:${endpoint.port}`;
    } finally {
      connection.close();
    }
  }

  #channelTo(target: string, tls: TlsSettings | undefined): ClusterClient {
    const own = { 'grpc.default_authority': this.address, ...(this.#isCongested && patient) };
    const options = { ...defaults, ...own };
    this.#isCongested = false;
    const given = this.#settings.clientOptions;
    if (tls === undefined) {
      return new ClusterClient(target, credentials.createInsecure(), { ...options, ...given });
    }
    const expected = expectingServer(tls.serverName ?? endpointOf(this.address)!.host);
    const secure = credentials.createFromSecureContext(tls.context, {
      checkServerIdentity: expected.checkServerIdentity!,
    });
    // grpc-js always sends a name, and Node.js rejects an IP address as one.
    const name = { 'grpc.ssl_target_name_override': expected.servername ?? 'cashe.invalid' };
    return new ClusterClient(target, secure, { ...options, ...name, ...given });
  }

  async #readToken(): Promise<string | undefined> {
    const { authorization } = this.#settings;
    try {
      return typeof authorization === 'function' ? await authorization() : authorization;
    } catch (error) {
      const reason = `the token could not be read: ${explained(error, this.address, false)}`;
      throw new RpcError(this.address, 'UNAUTHENTICATED', reason);
    }
  }
}

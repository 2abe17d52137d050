/**
 * Runs the calls of the Cluster service, with failover between nodes. Admin calls have no session
 * that deduplicates them, so a write is resent only if it is known to have had no effect.
 */
import { CasheError } from '../core/error.js';
import type { ClientStatus } from '../core/status.js';
import { checkedOptions } from '../options/known-options.js';
import { randomFraction } from '../platform/unpatched.js';
import type { AddressOrder } from '../transport/address-order.js';
import { endpointOf } from '../transport/endpoint.js';
import type { TlsSource } from '../transport/tls-source.js';
import { type Authorization, authorizationOf, type TokenSource } from '../transport/token.js';
import { CallContext } from './call-context.js';
import { adminCallTable } from './call-options.js';
import { messageSchemas, methodSchemas } from './gen/schema.js';
import { MessageCodec } from './message-codec.js';
import { NodeChannel, type ResponseReader } from './node-channel.js';
import { casheErrorOf, isTransient, RpcError, writeOutcome } from './rpc-error.js';
import type { AdminCallOptions, AdminInvoker, MethodSchema } from './types.js';

/**
 * How long to wait for a node's connection before trying the next node, or a new connection. The
 * wait starts at no more than half of the call's time, and doubles after each pass over all nodes.
 */
const SILENCE_MS = 1_000;
const CHANNELS_PER_ADDRESS_MAX = 4;
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;

interface AdminSettings {
  readonly endpoints: readonly string[];
  readonly tls: TlsSource | undefined;
  readonly order: AddressOrder;
  readonly token: TokenSource | undefined;
  readonly timeoutMs: number;
  readonly clusterId: string | undefined;
  /** Returns the key-value client's view of the cluster. Absent for a standalone admin client. */
  readonly status?: () => ClientStatus;
}

interface Attempt {
  readonly address: string;
  readonly channel: NodeChannel;
  readonly authorization: string | undefined;
  readonly hasAlternatives: boolean;
}

export class AdminClient implements AdminInvoker {
  readonly #settings: AdminSettings;
  readonly #authorization: Authorization;
  readonly #codec = new MessageCodec(messageSchemas);
  readonly #channels = new Map<string, NodeChannel[]>();
  readonly #closed = new AbortController();
  /** The node that served the last call. */
  #preferred: string | undefined;

  constructor(settings: AdminSettings) {
    this.#settings = settings;
    this.#authorization = authorizationOf(settings.token);
  }

  async unary(name: string, request: unknown = {}, given: AdminCallOptions = {}): Promise<unknown> {
    const method = methodSchemas[name] as MethodSchema;
    const bytes = this.#codec.encode(method.request, request);
    const [options, context] = this.#begin(given);
    return this.#withFailover(options, context, (attempt) => {
      // If there are other nodes, a read uses only half of the remaining time. That leaves time to
      // fail over if this node is cut off from the leader.
      const share = method.effect === 'read' && attempt.hasAlternatives ? 0.5 : 1;
      context.isWriteInFlight = method.effect === 'write';
      return this.#exchange(attempt, method, bytes, context, share * context.remainingMs);
    });
  }

  /** `close` ends a watch quietly. It fails a backup, which would otherwise look complete. */
  async *stream(
    name: string,
    request: unknown = {},
    given: AdminCallOptions = {},
    isEncoded = false,
  ): AsyncGenerator<unknown> {
    const isOpenWatch = methodSchemas[name]?.effect === 'watch' && !this.#closed.signal.aborted;
    try {
      yield* this.#stream(name, request, given, isEncoded);
    } catch (error) {
      if (!isOpenWatch || !this.#closed.signal.aborted) throw error;
    }
  }

  async *#stream(
    name: string,
    request: unknown,
    given: AdminCallOptions,
    isEncoded: boolean,
  ): AsyncGenerator<unknown> {
    const method = methodSchemas[name] as MethodSchema;
    const bytes = this.#codec.encode(method.request, request);
    const [options, context] = this.#begin(given);
    const isWatch = method.effect === 'watch';
    for (;;) {
      const { reader, address, first } = await this.#withFailover(options, context, (attempt) =>
        this.#openStream(attempt, method, bytes, context),
      );
      try {
        for (let message = first; message !== undefined; ) {
          yield isEncoded ? message : this.#decode(method, message, address);
          context.restartTimeout();
          const limitMs = isWatch ? Number.POSITIVE_INFINITY : context.remainingMs;
          message = await context.wait(reader.next(), address, limitMs);
        }
        if (!isWatch || options.retry === false) return;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        // Only a watch can resume. Restarting another stream would repeat messages that the caller
        // has already consumed.
        const canResume = isWatch && options.retry !== false && isTransient(error);
        if (!canResume) throw failureOf(error, context);
      } finally {
        reader.cancel();
      }
      context.restartTimeout();
      await context.sleep(BACKOFF_MS_MIN);
    }
  }

  /** Resolves when a node has accepted a connection. */
  async ready(given: AdminCallOptions = {}): Promise<void> {
    await this.#withFailover(...this.#begin(given), async () => undefined);
  }

  close(): void {
    this.#closed.abort();
    for (const channel of [...this.#channels.values()].flat()) channel.close();
    this.#channels.clear();
  }

  #begin(given: AdminCallOptions): [AdminCallOptions, CallContext] {
    const options = checkedOptions(given, adminCallTable);
    const timeoutMs = options.timeoutMs ?? this.#settings.timeoutMs;
    return [options, new CallContext(timeoutMs, options.signal, this.#closed.signal)];
  }

  async #withFailover<T>(
    { endpoint, retry = true }: AdminCallOptions,
    context: CallContext,
    run: (attempt: Attempt) => Promise<T>,
  ): Promise<T> {
    let reported: RpcError | undefined;
    const firstSilenceMs = Math.min(SILENCE_MS, context.remainingMs / 2);
    for (let round = 0; ; round += 1) {
      const addresses = endpoint === undefined ? this.#addresses(retry) : [endpoint];
      const hasAlternatives = addresses.length > 1;
      const silenceMs =
        hasAlternatives || retry ? firstSilenceMs * 2 ** round : Number.POSITIVE_INFINITY;
      for (const address of addresses) {
        context.throwIfCancelled();
        if (reported !== undefined && context.remainingMs <= 0) throw failureOf(reported, context);
        try {
          if (endpoint === undefined) this.#rejectOtherHistory(address);
          const connecting = this.#connect(address, hasAlternatives, context);
          const limitMs = Math.min(silenceMs, context.remainingMs);
          const result = await run(await context.wait(connecting, address, limitMs));
          if (endpoint === undefined) this.#preferred = address;
          return result;
        } catch (error) {
          if (!(error instanceof RpcError)) throw error;
          const failure = failureOf(error, context);
          if (failure.outcome !== 'notCommitted' || !isTransient(error)) throw failure;
          context.isWriteInFlight = false;
          if (error.status === 'DEADLINE_EXCEEDED') {
            for (const channel of this.#channels.get(address) ?? []) channel.isSuspect = true;
          }
          // A timeout says little about the cause, so it never replaces an earlier attempt's error.
          if (reported === undefined || error.status !== 'DEADLINE_EXCEEDED') reported = error;
        }
      }
      if (!retry && reported !== undefined) throw failureOf(reported, context);
      const backoffMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** round);
      await context.sleep(backoffMs * (0.5 + randomFraction() / 2));
    }
  }

  /** All known nodes, starting with those most likely to serve. */
  #addresses(mayRepeat: boolean): string[] {
    const { nodes = [], leaders = [] } = this.#settings.status?.() ?? {};
    const leaderId = leaders.find(({ group }) => group === 0)?.nodeId;
    const ready = nodes.filter(({ state }) => state === 'ready');
    const ordered = [...ready.filter(({ nodeId }) => nodeId === leaderId), ...ready];
    const likely = new Set([
      ...ordered.map(({ address }) => address),
      ...(this.#preferred === undefined ? [] : [this.#preferred]),
      ...this.#settings.endpoints,
    ]);
    const others = nodes.map(({ address }) => address).filter((address) => !likely.has(address));
    // Behind a load balancer the others are unreachable, so a new connection to it comes first.
    return [...likely, ...(mayRepeat && others.length > 0 ? likely : []), ...others];
  }

  /** The cluster id does not reveal a node that a recovery has left behind. */
  #rejectOtherHistory(address: string): void {
    const { mismatches = [], nodes = [] } = this.#settings.status?.() ?? {};
    if (nodes.some((node) => node.address === address && node.state === 'ready')) return;
    const mismatch = mismatches.find((one) => one.address === address && !one.resolved);
    if (mismatch === undefined) return;
    throw new RpcError(address, 'FAILED_PRECONDITION', `CLUSTER_MISMATCH: ${mismatch.message}`);
  }

  async #connect(
    address: string,
    hasAlternatives: boolean,
    context: CallContext,
  ): Promise<Attempt> {
    const authorization = await this.#readToken();
    const channel = await this.#channelTo(address, context);
    const attempt = { address, channel, authorization, hasAlternatives };
    await this.#verifyCluster(attempt, context);
    return attempt;
  }

  async #readToken(): Promise<string | undefined> {
    if (typeof this.#authorization !== 'function') return this.#authorization;
    return this.#authorization().catch((cause: unknown) => {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const message = `the token could not be read: ${reason}`;
      throw new CasheError('UNAUTHENTICATED', message, { outcome: 'notCommitted', cause });
    });
  }

  /** Returns a connection that responds. A silent one may only be slow, so it races a new one. */
  async #channelTo(address: string, context: CallContext): Promise<NodeChannel> {
    const tls = await this.#settings.tls?.frame();
    context.throwIfCancelled();
    const existing = this.#channels.get(address) ?? [];
    for (const channel of existing) if (!channel.isUsable) channel.abandon();
    const channels = existing.filter(({ isUsable }) => isUsable);
    if (channels.length < CHANNELS_PER_ADDRESS_MAX && channels.every((one) => one.isSuspect)) {
      const endpoint = endpointOf(address);
      if (endpoint === undefined) throw new RpcError(address, 'UNAVAILABLE', 'invalid address');
      channels.push(new NodeChannel(address, endpoint, tls, this.#settings.order));
    }
    this.#channels.set(address, channels);
    const first = await Promise.race(channels.map((one) => one.responsive().then(() => one)));
    for (const channel of channels) if (channel !== first) channel.abandon();
    return first;
  }

  /**
   * Throws if the node belongs to another cluster, as can happen with an advertised address behind
   * a port mapping.
   */
  async #verifyCluster(attempt: Attempt, context: CallContext): Promise<void> {
    const expected = this.#settings.clusterId ?? this.#settings.status?.().clusterId;
    if (expected === undefined || attempt.channel.isVerified) return;
    const method = methodSchemas['Status'] as MethodSchema;
    const status = await this.#exchange(
      attempt,
      method,
      Buffer.alloc(0),
      context,
      context.remainingMs,
    ).catch((error: unknown) => {
      // Skip the check if Status is denied: the caller may still have permission for the actual
      // call.
      if (error instanceof RpcError && error.status === 'PERMISSION_DENIED' && !isTransient(error))
        return { clusterId: expected };
      throw error;
    });
    const { clusterId } = status as { readonly clusterId: string };
    attempt.channel.isVerified = clusterId === expected;
    // A node that has not joined a cluster yet reports an empty cluster id.
    if (clusterId === expected || clusterId === '') return;
    const details = `CLUSTER_MISMATCH: the node belongs to cluster ${clusterId}, not ${expected}`;
    throw new RpcError(attempt.address, 'FAILED_PRECONDITION', details);
  }

  async #exchange(
    { address, channel, authorization }: Attempt,
    method: MethodSchema,
    request: Uint8Array,
    context: CallContext,
    timeoutMs: number,
  ): Promise<unknown> {
    const reader = channel.call({ path: method.path, authorization, timeoutMs }, request);
    const readResponse = async (): Promise<unknown> => {
      const message = await reader.next();
      if (message === undefined) throw new RpcError(address, 'INTERNAL', 'the response is missing');
      await reader.next();
      return this.#decode(method, message, address);
    };
    return context.wait(readResponse(), address, timeoutMs).finally(reader.cancel);
  }

  async #openStream(
    { address, channel, authorization }: Attempt,
    method: MethodSchema,
    request: Uint8Array,
    context: CallContext,
  ): Promise<{ reader: ResponseReader; address: string; first: Uint8Array | undefined }> {
    context.isWriteInFlight = method.effect === 'write';
    const reader = channel.call({ path: method.path, authorization }, request);
    try {
      const first = await context.wait(reader.next(), address, context.remainingMs);
      return { reader, address, first };
    } catch (error) {
      reader.cancel();
      throw error;
    }
  }

  #decode(method: MethodSchema, message: Uint8Array, address: string): unknown {
    try {
      return this.#codec.decode(method.response, message);
    } catch (error) {
      throw new RpcError(address, 'INTERNAL', `malformed response: ${error}`);
    }
  }
}

function failureOf(error: RpcError, context: CallContext): CasheError {
  return casheErrorOf(error, context.isWriteInFlight ? writeOutcome(error) : 'notCommitted');
}

/**
 * One RPC with all its attempts. A failed attempt is retried if it had no effect, or if the method
 * is safe to repeat. A call that is safe to repeat also moves to a new leader without waiting for
 * the old leader, which may hang.
 */
import { LEASE_WAIT_MS } from '@cashe/codec';
import { type AnnouncedPauses, Backoff } from '@cashe/engine';
import { CasheError, coreDefaults, DELAY_MS_MAX, realTimers } from '@cashe/engine/api';
import { randomFraction, randomId } from '@cashe/engine/unpatched';
import { timeoutMsDefault } from '../options.js';
import type { Channel } from './channel.js';
import {
  casheErrorOf,
  codeOf,
  isTransient,
  mayHaveApplied,
  RouteError,
  RpcError,
} from './error.js';
import type { Exchange } from './exchange.js';
import { headersOf } from './metadata.js';
import type { Nodes } from './nodes.js';
import type { RpcMethod, RpcOptions, Turn } from './types.js';
import type { Window } from './window.js';

/**
 * A call that has queued, or a write that was rejected, is not sent in this final fraction of its
 * timeout, because it would probably end with an unknown outcome.
 */
const SENDING_SHARE = 1 / 5;
/** The initial connect timeout per address. It doubles with each pass over the addresses. */
const CONNECT_MS = 1_000;
/**
 * An attempt that has timed out is not retried with less time left than this, or than a quarter of
 * the call's timeout if that is shorter.
 */
const LAST_MS = 1_000;
/** The pause after a pass over all addresses. */
const PAUSE_MS = { min: 20, max: 1_000 };
/**
 * As in the core, the first rejection of a token is not final: a node can learn of a new token one
 * heartbeat late.
 */
const REJECTIONS_MAX = 2;

/** The node has responded on a new connection, but not on the call's connection. */
class DeadConnection extends RouteError {}

type Step<T> = (channel: Channel, hasAlternatives: boolean) => Promise<T | RpcError>;

export class Call {
  readonly group: number;
  /** Makes the call re-evaluate the condition that it is waiting for. */
  wake: () => void = () => undefined;
  readonly #method: RpcMethod;
  readonly #options: RpcOptions;
  readonly #nodes: Nodes;
  readonly #metadata: Record<string, string>;
  readonly #timeoutMs: number;
  readonly #pauses: AnnouncedPauses | undefined;
  /** The deadline before any pause extends it. */
  #deadlineMs: number;
  /** The time after which a write with an unknown outcome is no longer safe to retry. */
  #repeatableUntilMs = Infinity;
  #turn: Turn | undefined;
  #firstRejectionMs: number | undefined;
  #rejections = 0;
  #exchange: Exchange | undefined;
  #cancellation: { readonly code: 'ABORTED' | 'CLOSED'; readonly cause: unknown } | undefined;
  #mayHaveApplied = false;
  /** When a node reported the commit, while the response waited for leases. */
  #committedMs: number | undefined;
  /** The leader's term when the attempt began. */
  #term = 0;

  constructor(
    method: RpcMethod,
    options: RpcOptions,
    timeoutMs: number,
    nodes: Nodes,
    pauses?: AnnouncedPauses,
  ) {
    this.#pauses = pauses;
    this.group = (options.key && nodes.core?.groupOf(options.key)) || 0;
    this.#method = method;
    this.#options = options;
    this.#nodes = nodes;
    this.#timeoutMs = timeoutMs;
    this.#deadlineMs = realTimers.nowMs() + timeoutMs;
    const metadata = headersOf(options.metadata, nodes.metadata);
    this.#metadata = metadata;
    if (options.retry !== false) metadata['cashe-cut-off'] ??= 'fail';
    if (options.takeTurn !== undefined) metadata['cashe-large-responses'] ??= 'true';
    if (method.effect === 'keyed' && metadata['idempotency-key'] === undefined) {
      metadata['idempotency-key'] = randomId();
      metadata['cashe-unique-key'] = 'true';
    }
  }

  get deadlineMs(): number {
    const deadlineMs = this.#pauses?.extend(this.#deadlineMs) ?? this.#deadlineMs;
    return Math.min(deadlineMs, this.#repeatableUntilMs);
  }

  cancel(code: 'ABORTED' | 'CLOSED', cause?: unknown): void {
    this.#cancellation ??= { code, cause };
    this.#exchange?.cancel();
    this.wake();
  }

  throwIfCancelled(): void {
    if (this.#cancellation === undefined) return;
    const { code, cause } = this.#cancellation;
    const message = code === 'CLOSED' ? 'the client was closed' : 'the call was aborted';
    const { key } = this.#options;
    throw this.#mayHaveApplied
      ? new CasheError('UNKNOWN_OUTCOME', message, { outcome: 'unknown', cause, key })
      : new CasheError(code, message, { outcome: 'notCommitted', cause, key });
  }

  /** Resolves when a node has responded to a probe. */
  async reach(): Promise<void> {
    await this.#run(async () => undefined);
  }

  async unary(
    request: Uint8Array,
    window: Window,
    weight: number,
    turn?: Turn,
  ): Promise<Uint8Array> {
    this.#turn = turn;
    if (turn?.committed !== undefined) this.#metadata['cashe-report-commit'] = 'true';
    if (turn !== undefined && turn.state !== 'due') await this.#awaitTurn(turn);
    const ticket = { weight, isAdmitted: false, onAdmitted: () => this.wake() };
    window.enter(ticket);
    try {
      if (!ticket.isAdmitted) {
        const lastMs = this.#lastSendingMs;
        await this.#until(() => ticket.isAdmitted, lastMs);
        if (!ticket.isAdmitted || realTimers.nowMs() > lastMs) {
          const message = 'the call was not sent, because too many earlier calls are open';
          throw this.#errorOf(new RpcError('', 'DEADLINE_EXCEEDED', message));
        }
      }
      return await this.#run(async (channel, hasAlternatives) => {
        // Without a core, the client cannot detect a partitioned node. So a read attempt uses only
        // half of the remaining time, which leaves time to try other nodes.
        const isBlind = !this.#nodes.core && hasAlternatives && this.#method.effect === 'read';
        const sent = await this.#attempt(channel, request, this.#leftMs / (isBlind ? 2 : 1), false);
        if (!(sent instanceof RpcError)) return sent.messages[0]!;
        if (this.#committedMs !== undefined) await this.#failAfterLeases(this.#committedMs, sent);
        return sent;
      });
    } finally {
      window.leave(ticket);
    }
  }

  async *stream(request: Uint8Array): AsyncGenerator<Uint8Array, undefined> {
    const { timesEachMessage } = this.#options;
    const exchange = await this.#run((one) => this.#attempt(one, request, this.#leftMs, true));
    const isDue = (): boolean => exchange.messages.length > 0 || exchange.isEnded;
    for (let message = exchange.take(); message !== undefined; message = exchange.take()) {
      yield message;
      const untilMs = timesEachMessage ? realTimers.nowMs() + this.#timeoutMs : Infinity;
      if (!(await this.#until(isDue, untilMs))) exchange.cancel(timedOut(exchange.address));
    }
    let { failure } = exchange;
    // The node no longer accepts the stream's credentials, but a new stream may have fresh ones.
    if (failure?.status === 'UNAUTHENTICATED') {
      failure = new RouteError(failure.endpoint, 'UNAVAILABLE', failure.message);
    }
    if (failure instanceof RouteError) this.#nodes.avoid(failure.endpoint);
    if (failure !== undefined) throw this.#errorOf(failure);
  }

  /** Waits for the client's earlier calls. The core fails the turn at the deadline. */
  async #awaitTurn(turn: Turn): Promise<void> {
    await this.#until(() => turn.state !== 'waiting', Infinity);
    if (typeof turn.state === 'object') throw turn.state;
    if (this.#method.effect === 'read' || realTimers.nowMs() <= this.#lastSendingMs) return;
    const message = 'the call was not sent, because it waited for earlier writes of this client';
    throw this.#errorOf(new RpcError('', 'DEADLINE_EXCEEDED', message));
  }

  /** A retry could undo the calls that have gone ahead since the commit, so there is none. */
  async #failAfterLeases(committedMs: number, failure: RpcError): Promise<never> {
    const safeMs = committedMs + LEASE_WAIT_MS;
    await this.#until(() => false, Math.min(safeMs, this.deadlineMs));
    const outcome = safeMs <= this.deadlineMs ? 'committed' : 'unknown';
    throw casheErrorOf(failure, outcome, this.#options.key);
  }

  get #leftMs(): number {
    return this.deadlineMs - realTimers.nowMs();
  }

  get #lastSendingMs(): number {
    return this.deadlineMs - SENDING_SHARE * Math.min(this.#timeoutMs, timeoutMsDefault);
  }

  get #hasNewLeader(): boolean {
    return this.#nodes.route(this.group).term > this.#term;
  }

  async #run<T>(step: Step<T>): Promise<T> {
    const { endpoint, retry = true } = this.#options;
    const backoff = new Backoff(PAUSE_MS.min, PAUSE_MS.max, { fraction: randomFraction });
    const tried = new Set<string>();
    let connectMs = Math.min(CONNECT_MS, this.#leftMs / 2);
    let reported: RpcError | undefined;
    for (;;) {
      this.throwIfCancelled();
      const route = this.#nodes.route(this.group);
      if (route.term > this.#term && retry) tried.clear();
      this.#term = route.term;
      const addresses = endpoint === undefined ? route.addresses : [endpoint];
      const address = addresses.find((one) => !tried.has(one));
      const isRejected = this.#method.effect === 'write' && reported?.outcome === 'notCommitted';
      const isOver = realTimers.nowMs() >= (isRejected ? this.#lastSendingMs : this.deadlineMs);
      if (isOver) throw this.#timeoutOf(reported ?? timedOut(address ?? ''));
      if (address === undefined && !retry) throw this.#errorOf(reported ?? timedOut(''));
      if (address === undefined) {
        const untilMs = realTimers.nowMs() + Math.min(backoff.nextMs(), this.#leftMs);
        await this.#until(() => this.#hasNewLeader, untilMs);
        tried.clear();
        connectMs *= 2;
        continue;
      }
      const hasAlternatives = addresses.length > 1;
      const limitMs = hasAlternatives || retry ? connectMs : (this.#options.connectMs ?? Infinity);
      const channel = await this.#connect(address, limitMs);
      this.throwIfCancelled();
      let failure: RpcError;
      if (channel instanceof RpcError) {
        failure = channel;
      } else {
        // While this call connected, other calls may have filled the channel, or the deadline may
        // have passed.
        if (!(channel.hasRoom || channel.rejection) || this.#leftMs <= 0) continue;
        if (this.#mayHaveApplied && !this.#isRepeatableOn(channel)) {
          // This node ignores idempotency keys, or has not yet reported that it supports them, so
          // try another node.
          tried.add(address);
          continue;
        }
        const result =
          this.#nodes.mismatchOf(channel, endpoint !== undefined) ??
          (await step(channel, hasAlternatives));
        if (!(result instanceof RpcError)) {
          if (endpoint === undefined) this.#nodes.preferred = address;
          return result;
        }
        failure = result;
        if (failure instanceof DeadConnection) continue;
        if (failure.status === 'UNAUTHENTICATED') {
          reported = failure;
          if (await this.#mayAuthenticateAfter(channel)) continue;
        }
      }
      // A timeout says little about the cause, so it never replaces an earlier error.
      if (failure.status !== 'DEADLINE_EXCEEDED' || failure.outcome || !reported)
        reported = failure;
      if (failure instanceof RouteError) this.#nodes.avoid(address);
      if (
        failure.outcome === 'committed' ||
        (this.#mayHaveApplied && this.#method.effect === 'write')
      ) {
        throw this.#errorOf(reported);
      }
      // A node reports a timeout just before the deadline, unless the node has capped a long
      // deadline. In that case there is time for a retry.
      const isLate = this.#leftMs < Math.min(LAST_MS, this.#timeoutMs / 4);
      if (failure.status === 'DEADLINE_EXCEEDED' && isLate) throw this.#timeoutOf(reported);
      if (isTransient(failure)) tried.add(address);
      else if (this.#isWorthWaiting(failure)) for (const one of addresses) tried.add(one);
      else throw this.#errorOf(failure);
    }
  }

  /** Whether another attempt may succeed, after a node has rejected the channel's credentials. */
  async #mayAuthenticateAfter(channel: Channel): Promise<boolean> {
    if (this.#metadata['authorization'] !== undefined) return false;
    this.#firstRejectionMs ??= realTimers.nowMs();
    const isStale = await this.#settled(channel.hasStaleToken(), this.deadlineMs);
    // Rejections on connections with the old token say nothing about the new token: do not count
    // them.
    if (isStale && channel.openedMs <= this.#firstRejectionMs) return true;
    const triesOnce = this.#turn === undefined || this.#options.retry === false;
    if (triesOnce || ++this.#rejections >= REJECTIONS_MAX) return false;
    await this.#until(() => false, realTimers.nowMs() + coreDefaults.reconnectMinMs);
    return true;
  }

  /**
   * Whether to retry after a backoff. A plain write that conflicts (ABORTED) is not retried: the
   * caller specified the revision, so the conflict would recur.
   */
  #isWorthWaiting({ status, metadata }: RpcError): boolean {
    if (status === 'ABORTED') return this.#method.effect !== 'write';
    return metadata['cashe-temporary'] === 'true';
  }

  #isRepeatableOn({ identity }: Channel): boolean {
    const { effect } = this.#method;
    return effect === 'keyed' ? Boolean(identity?.idempotencyTtlMs) : effect !== 'write';
  }

  /**
   * Returns a channel to the address. A write that cannot be retried always waits for a probe
   * first, so that the write is not sent to a frozen node.
   */
  async #connect(address: string, limitMs: number): Promise<Channel | RpcError> {
    const ready = this.#nodes.ready(address);
    if (ready !== undefined && this.#isRepeatableOn(ready)) return ready;
    try {
      const untilMs = Math.min(realTimers.nowMs() + limitMs, this.deadlineMs);
      do {
        const nextMs = Math.min(untilMs, realTimers.nowMs() + this.#nodes.racingPauseMs(address));
        const channel = await this.#settled(this.#nodes.probe(address), nextMs);
        if (channel !== undefined) return channel;
        this.#nodes.suspect(address);
      } while (realTimers.nowMs() < untilMs);
    } catch (error) {
      if (error instanceof RpcError) return error;
      if (!this.#mayHaveApplied || this.#cancellation) throw error;
      // The token could not be read. Return an RpcError, so that the call still reports the unknown
      // outcome of its earlier attempt.
      return new RpcError(address, 'UNAUTHENTICATED', (error as Error).message);
    }
    this.#nodes.avoid(address);
    return timedOut(address);
  }

  /** Waits for the response, or for a stream's first message. */
  async #attempt(
    channel: Channel,
    request: Uint8Array,
    limitMs: number,
    isStream: boolean,
  ): Promise<Exchange | RpcError> {
    if (channel.rejection !== undefined) return channel.rejection;
    const { path, effect } = this.#method;
    const { address, identity, openedMs } = channel;
    const { endpoint, retry = true, onAttempt } = this.#options;
    // Only a core knows the pauses that nodes announce. Without a core, a stream that leaves a
    // silent node quickly would also fail on a harmless pause.
    const canMove =
      this.#isRepeatableOn(channel) && (this.#nodes.core !== undefined || (retry && !isStream));
    const wasInDoubt = this.#mayHaveApplied;
    const sentMs = realTimers.nowMs();
    onAttempt?.();
    this.#turn?.sent();
    const target = { path, metadata: this.#metadata, timeoutMs: isStream ? undefined : limitMs };
    const exchange = channel.send(target, request, canMove);
    exchange.onChange = () => this.wake();
    exchange.onReceiving = this.#options.onReceiving;
    exchange.onCommitted = () => {
      this.#committedMs = realTimers.nowMs();
      this.#turn?.committed?.();
    };
    this.#exchange = exchange;
    this.#mayHaveApplied = effect !== 'read';
    const isDone = (): boolean => exchange.isEnded || (isStream && exchange.messages.length > 0);
    const follows = canMove && retry && endpoint === undefined;
    const isDeposed = (): boolean =>
      follows && this.#hasNewLeader && this.#nodes.route(this.group).addresses[0] !== address;
    const isOver = (): boolean => isDone() || isDeposed();
    // As in the core, a connection may be silent for `silenceMs`, or for half of the time left.
    const silentMs = canMove && retry ? Math.min(coreDefaults.silenceMs, limitMs / 2) : limitMs;
    if (!(await this.#until(isOver, sentMs + silentMs)) && silentMs < limitMs) {
      this.#leaveIfDead(channel, exchange, sentMs);
      await this.#until(isOver, sentMs + limitMs);
    }
    if (!isDone()) {
      channel.isSuspect = !exchange.hasResponse && !this.#options.waitMs;
      exchange.cancel(timedOut(address));
    }
    let { failure } = exchange;
    if (exchange.messages.length > 0 ? isStream || !failure : isStream && !failure) return exchange;
    failure ??= new RpcError(address, 'INTERNAL', 'the response is missing');
    this.#mayHaveApplied = wasInDoubt || (effect !== 'read' && mayHaveApplied(failure));
    if (effect === 'keyed' && mayHaveApplied(failure)) {
      // A retry must arrive, even through a stalled node, before the idempotency key expires.
      const untilMs = sentMs + (identity?.idempotencyTtlMs ?? 0) / 2;
      this.#repeatableUntilMs = Math.min(this.#repeatableUntilMs, untilMs);
    }
    // The node may be partitioned. Behind a load balancer, a new connection can reach another node.
    const isOld = realTimers.nowMs() - openedMs >= coreDefaults.reconnectMaxMs;
    if (failure.status === 'UNAVAILABLE' && isOld) channel.retire();
    if (failure.status === 'RESOURCE_EXHAUSTED' && isStream) this.#nodes.leaveFull(channel);
    return failure;
  }

  /** Ends the attempt if its node responds on a new connection, but still not on `channel`. */
  #leaveIfDead(channel: Channel, exchange: Exchange, sentMs: number): void {
    if (!channel.isSilentSince(sentMs)) return;
    const leave = (responder: Channel): void => {
      if (responder === channel || !channel.isSilentSince(sentMs)) return;
      channel.retire();
      exchange.cancel(new DeadConnection(channel.address, 'UNAVAILABLE', 'no response'));
    };
    // If no connection responds, the channel's own checks end the attempt.
    this.#nodes.recheck(channel).then(leave, () => undefined);
  }

  /** If the RPC has a batched form, reports an outage as that form does: as DEADLINE_EXCEEDED. */
  #timeoutOf(last: RpcError): CasheError {
    const isOutage =
      isTransient(last) && !/^(DEADLINE_EXCEEDED|CLUSTER_MISMATCH)$/.test(codeOf(last));
    if (this.#turn === undefined || !isOutage) return this.#errorOf(last);
    const message = `no response before the deadline: ${last.message}`;
    return this.#errorOf(new RpcError(last.endpoint, 'DEADLINE_EXCEEDED', message));
  }

  #errorOf(failure: RpcError): CasheError {
    const outcome = this.#mayHaveApplied ? 'unknown' : 'notCommitted';
    const isCommitted = failure.outcome === 'committed' && this.#method.effect !== 'read';
    return casheErrorOf(failure, isCommitted ? 'committed' : outcome, this.#options.key);
  }

  /** Returns the result of `work`, or undefined if `work` has not settled by `untilMs`. */
  async #settled<T>(work: Promise<T>, untilMs: number): Promise<T | undefined> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      this.wake();
    };
    work.then(settle, settle);
    return (await this.#until(() => isSettled, untilMs)) ? work : undefined;
  }

  /** Returns false if the condition does not hold by `untilMs`. Throws if the call is cancelled. */
  async #until(holds: () => boolean, untilMs: number): Promise<boolean> {
    let isLate = false;
    let cancelTimer: (() => void) | undefined;
    const expire = (): void => {
      isLate = true;
      this.wake();
    };
    while (this.#cancellation === undefined && !isLate && !holds()) {
      if (untilMs !== Infinity) {
        const delayMs = Math.min(Math.ceil(untilMs - realTimers.nowMs()) + 1, DELAY_MS_MAX);
        cancelTimer ??= realTimers.after(delayMs, expire, true);
      }
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    cancelTimer?.();
    this.throwIfCancelled();
    return !isLate || holds();
  }
}

function timedOut(address: string): RpcError {
  return new RpcError(address, 'DEADLINE_EXCEEDED', 'timed out');
}

/**
 * The SDK's subscriptions. They move to another node when theirs fails, and then report a gap,
 * because messages are not stored.
 */
import { Backoff } from '../core/connections/backoff.js';
import { CasheError, type CasheErrorCode, type Core } from '../core/index.js';
import type { LinkFailure } from '../core/ports.js';
import { type Time, watchSignal } from '../platform/time.js';
import { type Gap, Inbox, type MessageEvent } from './inbox.js';

export interface SubscriptionQuery {
  readonly channels: readonly Uint8Array[];
  readonly patterns: readonly Uint8Array[];
  readonly shardChannels: readonly Uint8Array[];
  readonly clusterId?: string | undefined;
}

/** Its bytes may be views of a receive buffer. */
export interface ReceivedMessage {
  readonly channel: Uint8Array;
  readonly pattern: Uint8Array | undefined;
  readonly message: Uint8Array;
  readonly shard: boolean;
}

/** One response of KV.Subscribe. The first one confirms the subscription. */
export interface SubscriptionPart {
  readonly gap: 'interrupted' | 'overflow' | undefined;
  readonly messages: readonly ReceivedMessage[];
}

export interface SubscriptionHandler {
  onPart(part: SubscriptionPart): void;
  /** Not called after `close`. */
  onEnded(failure: LinkFailure): void;
}

export interface SubscriptionStream {
  /** Pass `hasFailed` if the node does not respond, so that its connection is not used again. */
  close(hasFailed?: boolean): void;
}

export interface SubscriptionConnector {
  /** Calls `address` to pick a node whenever it needs a new connection. */
  open(
    address: () => string,
    query: SubscriptionQuery,
    handler: SubscriptionHandler,
  ): SubscriptionStream;
}

interface SubscriptionPorts {
  readonly core: Pick<Core, 'status' | 'onceReady'>;
  readonly connector: SubscriptionConnector;
  readonly time: Time;
  readonly fraction: () => number;
}

export interface OpenSubscription<Event> {
  readonly ready: Promise<void>;
  /** `ready` also resolves if the subscription is ended before that. */
  readonly wasConfirmed: boolean;
  next(): Promise<IteratorResult<Event | Gap, undefined>>;
  end(): void;
}

/** It must copy the bytes. A CasheError that it throws ends the subscription. */
export type ConvertMessage<Event> = (received: ReceivedMessage) => Event;

const RECONNECT_MS_MIN = 50;
const RECONNECT_MS_MAX = 2_000;
/**
 * A node gets this many checks to confirm a subscription. Counting checks instead of elapsed time
 * avoids a false timeout after this process was paused.
 */
const CONFIRMATION_CHECKS_MAX = 3;
const CHECK_MS = 2_500;
/** The memory charged for a waiting message in addition to its strings. */
const MESSAGE_OVERHEAD_BYTES = 160;

/** Errors that end the subscription, because every node would return them. */
const lasting: ReadonlySet<CasheErrorCode> = new Set([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'CLUSTER_MISMATCH',
]);
/**
 * Errors that end it only if they occur twice in a row. A single node may just not know a new token
 * or permission yet, or have reached its limit on subscriptions.
 */
const repeated: ReadonlySet<CasheErrorCode> = new Set([
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
]);

/** All subscriptions of a client. */
export class Subscriptions {
  readonly #ports: SubscriptionPorts;
  readonly #open = new Set<OpenSubscription<unknown>>();
  #lastAddress: string | undefined;

  constructor(ports: SubscriptionPorts) {
    this.#ports = ports;
  }

  /** Without a `clusterId` in the query, it subscribes in the client's cluster. */
  open<Event extends MessageEvent>(
    query: SubscriptionQuery,
    convert: ConvertMessage<Event>,
    signal: AbortSignal | undefined,
  ): OpenSubscription<Event> {
    const unwatch = signal && watchSignal(signal, () => subscription.end());
    const subscription = new ChannelSubscription(query, convert, {
      ...this.#ports,
      nextAddress: () => this.#nextAddress(),
      onEnded: () => {
        unwatch?.();
        this.#open.delete(subscription);
      },
    });
    this.#open.add(subscription);
    if (signal?.aborted) subscription.end();
    else subscription.start();
    return subscription;
  }

  end(): void {
    for (const subscription of this.#open) subscription.end();
  }

  /** Takes the nodes in turn, from a random one, so that a failed node is tried again last. */
  #nextAddress(): string {
    const { core, fraction } = this.#ports;
    const { nodes } = core.status();
    const last = nodes.findIndex(({ address }) => address === this.#lastAddress);
    const start = last < 0 ? Math.floor(fraction() * nodes.length) : last + 1;
    const inTurn = [...nodes.slice(start), ...nodes.slice(0, start)];
    this.#lastAddress = inTurn.find(({ state }) => state === 'ready')?.address;
    return this.#lastAddress ?? '';
  }
}

interface SubscriptionOwner extends SubscriptionPorts {
  nextAddress(): string;
  onEnded(): void;
}

class ChannelSubscription<Event extends MessageEvent> implements OpenSubscription<Event> {
  readonly ready: Promise<void>;
  readonly #query: SubscriptionQuery;
  readonly #convert: ConvertMessage<Event>;
  readonly #owner: SubscriptionOwner;
  readonly #inbox = new Inbox<Event>();
  readonly #backoff: Backoff;
  /** Undefined once the subscription has been in effect. */
  #settle: { resolve(): void; reject(error: CasheError): void } | undefined;
  /** There is either one stream or one pending reconnection, so that no message arrives twice. */
  #stream: SubscriptionStream | undefined;
  #cancelReconnect: (() => void) | undefined;
  /** Defined while no stream is confirmed. The timer also keeps the process alive. */
  #cancelCheck: (() => void) | undefined;
  #checks = 0;
  #rejections = 0;
  /** For each attempt that met a release without subscriptions, the node's address. */
  #isOver = false;

  constructor(query: SubscriptionQuery, convert: ConvertMessage<Event>, owner: SubscriptionOwner) {
    this.#query = query;
    this.#convert = convert;
    this.#owner = owner;
    this.#backoff = new Backoff(RECONNECT_MS_MIN, RECONNECT_MS_MAX, owner);
    this.ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
  }

  get wasConfirmed(): boolean {
    return this.#settle === undefined;
  }

  start(): void {
    this.#scheduleCheck();
    this.#connectWhenReady();
  }

  next(): Promise<IteratorResult<Event | Gap, undefined>> {
    return this.#inbox.next();
  }

  end(error?: CasheError): void {
    this.#inbox.end(error);
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelCheck?.();
    this.#cancelReconnect?.();
    this.#stream?.close();
    if (error === undefined) this.#settle?.resolve();
    else this.#settle?.reject(error);
    this.#owner.onEnded();
  }

  #connectWhenReady(): void {
    this.#cancelReconnect = this.#owner.core.onceReady(() => this.#connect());
  }

  #connect(): void {
    if (this.#isOver) return;
    const { connector, core, nextAddress } = this.#owner;
    const query = { ...this.#query, clusterId: this.#query.clusterId || core.status().clusterId };
    this.#checks = 0;
    this.#stream = connector.open(nextAddress, query, {
      onPart: (part) => this.#onPart(part),
      onEnded: (failure) => this.#onLost(failure),
    });
  }

  #onPart({ gap, messages }: SubscriptionPart): void {
    if (this.#cancelCheck !== undefined) this.#onConfirmed();
    if (gap !== undefined) this.#inbox.pushGap(gap);
    try {
      for (const received of messages) {
        const bytes = MESSAGE_OVERHEAD_BYTES + received.channel.length + received.message.length;
        this.#inbox.pushMessage(this.#convert(received), bytes);
      }
    } catch (error) {
      if (!(error instanceof CasheError)) throw error;
      this.end(error);
    }
  }

  /** The gap follows the confirmation, so that what the application then re-reads is current. */
  #onConfirmed(): void {
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
    this.#rejections = 0;
    this.#backoff.reset();
    if (this.#settle === undefined) this.#inbox.pushGap('interrupted');
    this.#settle?.resolve();
    this.#settle = undefined;
  }

  #onLost({ code, message }: LinkFailure): void {
    if (this.#isOver) return;
    this.#stream = undefined;
    this.#rejections = repeated.has(code) ? this.#rejections + 1 : 0;
    if (lasting.has(code) || this.#rejections > 1) {
      this.end(new CasheError(code, message, { outcome: 'notCommitted' }));
    } else {
      if (this.#cancelCheck === undefined) this.#scheduleCheck();
      const delayMs = this.#backoff.nextMs();
      this.#cancelReconnect = this.#owner.time.after(delayMs, () => this.#connectWhenReady());
    }
  }

  #scheduleCheck(): void {
    this.#cancelCheck = this.#owner.time.after(CHECK_MS, () => this.#check(), true);
  }

  #check(): void {
    this.#scheduleCheck();
    if (this.#stream === undefined || ++this.#checks < CONFIRMATION_CHECKS_MAX) return;
    this.#stream.close(true);
    this.#onLost({ code: 'UNAVAILABLE', message: 'the node did not confirm the subscription' });
  }
}

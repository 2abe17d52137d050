import type { TimerHandle } from '@cashe/host';
import type { PeerHello } from '@cashe/proto';
import type { Client, StatusObject } from '@grpc/grpc-js';
import { readMessages } from '../net/grpc-js/direct-reader.js';
import { DirectWriter } from '../net/grpc-js/direct-writer.js';
import { errorText } from '../system/errors.js';
import { createPeerClient, type DialTarget, probe, resolveAddress } from './dial.js';
import { checkResponse } from './hello.js';
import type { HelloExchange } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import { Outbox } from './outbox.js';
import { peerFailureText } from './peer-tls.js';
import {
  decodeFrame,
  encodeHelloFrame,
  type Frame,
  type GroupedMessage,
  type StreamMessage,
} from './raft-codec.js';
import { type OutgoingStream, openStream } from './service.js';

/** The node that a `PeerLink` connects to. */
export interface LinkPeer {
  readonly nodeId: string;
  readonly nodeUid: string;
  /** host:port to dial. */
  readonly address: string;
}

interface LinkEvents {
  onOpen(link: PeerLink, hello: PeerHello): void;
  /** The connection was lost, along with any queued messages. */
  onLost(link: PeerLink): void;
  /** The peer's process is dead: its connection broke and its port now refuses connections. */
  onRefused(link: PeerLink): void;
  onMessages(link: PeerLink, messages: readonly GroupedMessage[]): void;
  /** A new connection replaced one that neared its maximum age. Messages in flight may be lost. */
  onRenewed(link: PeerLink): void;
  /** Called when a stream ends, with the `details` text of its gRPC status. */
  onStatus(details: string): void;
}

/** A connection attempt that is waiting for the peer's hello. */
interface Attempt {
  readonly target: DialTarget;
  readonly client: Client;
  readonly stream: OutgoingStream;
  readonly writer: DirectWriter;
  readonly timer: TimerHandle;
}

/** The link's state. Each state holds the resources that must be released on leaving it. */
type LinkState =
  | { readonly name: 'closed' }
  | { readonly name: 'resolving' }
  | { readonly name: 'probing'; readonly cancel: () => void }
  | (Attempt & {
      readonly name: 'connecting';
      /**
       * True if this attempt replaces a connection that neared its maximum age, and the peer has
       * already closed the old stream.
       */
      readonly isRenewal: boolean;
    })
  | {
      readonly name: 'open';
      readonly target: DialTarget;
      readonly client: Client;
      readonly stream: OutgoingStream;
      readonly outbox: Outbox;
      /** Fires when the connection has stayed up long enough to count as stable. */
      readonly steadyTimer: TimerHandle;
      /** Fires when the connection is due to be replaced. TLS only. */
      readonly ageTimer: TimerHandle | undefined;
      /** The replacement connection, while it is being established. */
      readonly next: Attempt | undefined;
    }
  | { readonly name: 'backoff'; readonly timer: TimerHandle };

/**
 * The outgoing Raft stream to one peer. It reconnects until it is closed, with jittered exponential
 * backoff from 50 ms to 1 s. A lost connection is redialed immediately, unless the peer keeps
 * accepting and then dropping connections, as when two processes share one node identity. Messages
 * are dropped while the link is down, because Raft retransmits them.
 */
export class PeerLink {
  readonly peer: LinkPeer;
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #events: LinkEvents;
  #state: LinkState = { name: 'closed' };
  /** Connection attempts since the link was last open. */
  #attempts = 0;
  /** Connections lost since the last stable connection. */
  #losses = 0;
  /** The IP of the last connection. If that IP refuses a probe, the peer's process is dead. */
  #openIp: string | undefined;
  #lastError = '';
  #processId: string | undefined;

  constructor(
    peer: LinkPeer,
    options: TransportOptions,
    hellos: HelloExchange,
    events: LinkEvents,
  ) {
    this.peer = peer;
    this.#options = options;
    this.#hellos = hellos;
    this.#events = events;
  }

  get isOpen(): boolean {
    return this.#state.name === 'open';
  }

  /** The id of the process at the other end, while the link is open. */
  get processId(): string | undefined {
    return this.isOpen ? this.#processId : undefined;
  }

  /** The gRPC client for unary calls, available while the link is connecting or open. */
  get client(): Client | undefined {
    const state = this.#state;
    return state.name === 'open' || state.name === 'connecting' ? state.client : undefined;
  }

  /** The peer's resolved address, while the link is open. */
  get target(): DialTarget | undefined {
    return this.#state.name === 'open' ? this.#state.target : undefined;
  }

  /** Why the link is not open, if it has failed. */
  get failure(): string | undefined {
    return this.#lastError || undefined;
  }

  /** The number of unsent bytes. */
  get queuedBytes(): number {
    return this.#state.name === 'open' ? this.#state.outbox.bytes : 0;
  }

  /** Starts connecting. Call this once. */
  start(): void {
    this.#dial();
  }

  /**
   * Reconnects immediately if the link is in backoff. Called when the peer has just connected to
   * this node. Also resets the backoff delay, so that an attempt in flight is retried quickly if it
   * reached the peer too early.
   */
  kick(): void {
    this.#attempts = 0;
    if (this.#state.name !== 'backoff') return;
    this.#state.timer.cancel();
    this.#dial();
  }

  /** Returns false if the message was dropped. */
  send(group: number, message: StreamMessage): boolean {
    return this.#state.name === 'open' && this.#state.outbox.offer(group, message);
  }

  flush(): void {
    if (this.#state.name === 'open') this.#state.outbox.flush();
  }

  close(): void {
    this.#leave();
    this.#state = { name: 'closed' };
  }

  /** Releases the resources of the current state. */
  #leave(): void {
    const state = this.#state;
    switch (state.name) {
      case 'probing':
        state.cancel();
        return;
      case 'backoff':
        state.timer.cancel();
        return;
      case 'connecting':
        endAttempt(state);
        return;
      case 'open':
        if (state.next !== undefined) endAttempt(state.next);
        this.#leaveOld(state);
        return;
      default:
        return;
    }
  }

  #dial(): void {
    const resolving: LinkState = { name: 'resolving' };
    this.#state = resolving;
    resolveAddress(this.peer.address, this.#attempts, (error, target) => {
      if (this.#state !== resolving) return;
      if (target === undefined) this.#retry(error ?? 'unknown host name');
      else if (this.#openIp !== undefined) this.#probe(target);
      else this.#connect(target);
    });
  }

  /**
   * Most attempts are short, so that the end of a partition is noticed soon. Some are long, because
   * a slow link or a busy peer would miss the short timeout every time.
   */
  #timeoutMs(shortMs: number): number {
    return (this.#attempts + 1) % LONG_ATTEMPT_PERIOD === 0
      ? LONG_ATTEMPT_FACTOR * shortMs
      : shortMs;
  }

  #probe(target: DialTarget): void {
    const cancel = probe(target, this.#timeoutMs(this.#options.limits.probeTimeoutMs), (result) => {
      if (result === 'accepted') {
        this.#connect(target);
        return;
      }
      // A host name may have several IPs. Only a refusal from the last connected one proves that
      // the peer's process is dead.
      if (result === 'refused' && target.ip === this.#openIp) {
        this.#openIp = undefined;
        this.#events.onRefused(this);
      }
      // The `onRefused` handler may have closed this link.
      if (this.#state.name === 'probing') this.#retry(`connection ${result}`);
    });
    this.#state = { name: 'probing', cancel };
  }

  #connect(target: DialTarget): void {
    this.#state = { name: 'connecting', isRenewal: false, ...this.#attempt(target) };
  }

  #attempt(target: DialTarget): Attempt {
    const { limits, scheduler } = this.#options;
    const { nodeId } = this.peer;
    const client = createPeerClient(target, this.#options, { nodeId });
    const stream = openStream(client, 'appendEntries');
    const timer = scheduler.after(this.#timeoutMs(limits.connectTimeoutMs), () =>
      this.#onEnd(stream, 'connection timed out'),
    );
    readMessages(stream, limits.messageBytesMax, (bytes) => this.#onFrame(stream, bytes));
    stream.on('error', () => undefined); // The 'status' event reports the same error.
    stream.on('status', (ended: StatusObject) => {
      this.#onEnd(stream, peerFailureText(this.#options.tls, ended));
      this.#events.onStatus(ended.details);
    });
    const writer = new DirectWriter(stream, encodeHelloFrame(this.#hellos.hello(nodeId)));
    return { target, client, stream, writer, timer };
  }

  #onFrame(stream: OutgoingStream, bytes: Uint8Array): void {
    const state = this.#state;
    if (state.name !== 'open' && state.name !== 'connecting') return;
    const next = state.name === 'open' ? state.next : state;
    if (state.stream !== stream && next?.stream !== stream) return;
    let frame: Frame;
    try {
      frame = decodeFrame(ownBytes(bytes));
    } catch (error) {
      this.#onEnd(stream, `malformed: ${errorText(error)}`);
      return;
    }
    if (next?.stream === stream) this.#onResponse(next, frame.hello);
    else this.#events.onMessages(this, frame.messages);
  }

  /** Verifies the hello in the peer's first frame, and opens the link if it is the right node. */
  #onResponse(attempt: Attempt, hello: PeerHello | undefined): void {
    const clusterId = this.#hellos.attachment?.clusterId ?? '';
    const error =
      checkResponse(hello, clusterId, this.peer) ?? (hello && this.#hellos.recoveryError(hello));
    if (error !== undefined || hello === undefined) {
      this.#onEnd(attempt.stream, error ?? 'the peer sent no hello');
      return;
    }
    const before = this.#state;
    const isRenewal = before.name === 'open' || (before.name === 'connecting' && before.isRenewal);
    if (before.name === 'open') this.#leaveOld(before);
    attempt.timer.cancel();
    const { target, client, stream, writer } = attempt;
    const outbox = new Outbox(this.#options.limits, (frame, written) => {
      writer.write(frame, written);
    });
    const { limits, tls } = this.#options;
    const ageTimer = tls && this.#renewAfter(limits.connectionAgeMs * PEER_AGE_FACTOR_MIN);
    const steadyTimer = this.#options.scheduler.after(limits.reconnectDelayMsMax, () => {
      this.#losses = 0;
    });
    const timers = { steadyTimer, ageTimer };
    this.#state = { name: 'open', target, client, stream, outbox, ...timers, next: undefined };
    this.#attempts = 0;
    this.#openIp = target.ip;
    this.#processId = hello.processId;
    this.#lastError = '';
    if (isRenewal) {
      this.#losses = 0; // A planned renewal means that the last connection was stable.
      this.#events.onRenewed(this);
    } else {
      this.#events.onOpen(this, hello);
    }
  }

  /** Schedules the connection's replacement, with up to 25% jitter so that not all coincide. */
  #renewAfter(ms: number): TimerHandle {
    const { random, scheduler } = this.#options;
    return scheduler.after(ms * (1 + 0.25 * random()), () => {
      const state = this.#state;
      if (state.name !== 'open' || state.next !== undefined) return;
      this.#state = { ...state, next: this.#attempt(state.target) };
    });
  }

  #leaveOld(state: Extract<LinkState, { name: 'open' }>): void {
    state.steadyTimer.cancel();
    state.ageTimer?.cancel();
    state.outbox.close();
    endStream(state.stream, state.client);
  }

  #onEnd(stream: OutgoingStream, reason: string): void {
    const state = this.#state;
    if (state.name === 'open' && state.next?.stream === stream) {
      this.#onNotRenewed(state, state.next, reason);
      return;
    }
    if ((state.name !== 'open' && state.name !== 'connecting') || state.stream !== stream) return;
    if (state.name === 'open' && state.next !== undefined) {
      // A replacement connection is being opened. The peer ends the old stream when it sees the new
      // one, and that end can arrive before its hello on the new stream. Keep waiting for the
      // hello.
      this.#leaveOld(state);
      this.#state = { name: 'connecting', isRenewal: true, ...state.next };
      return;
    }
    const wasOpen = state.name === 'open' || state.isRenewal;
    this.#leave();
    if (!wasOpen) {
      this.#retry(reason);
      return;
    }
    this.#state = { name: 'closed' };
    const { nodeId, address } = this.peer;
    this.#options.logger.warn('peer lost', { nodeId, address, reason });
    this.#lastError = reason;
    this.#losses += 1;
    // Redial without a delay: a refused connection reveals at once that the process is dead.
    if (this.#losses <= LOSSES_MAX) {
      this.#dial();
    } else {
      this.#attempts = this.#losses - LOSSES_MAX;
      this.#retry(reason);
    }
    this.#events.onLost(this);
  }

  /** Keeps using the old connection after a failed renewal, and retries the renewal shortly. */
  #onNotRenewed(state: Extract<LinkState, { name: 'open' }>, next: Attempt, reason: string): void {
    const { nodeId, address } = this.peer;
    endAttempt(next);
    const ageTimer = this.#renewAfter(this.#options.limits.reconnectDelayMsMax);
    this.#state = { ...state, next: undefined, ageTimer };
    this.#options.logger.warn('failed to renew a peer connection', { nodeId, address, reason });
  }

  #retry(error: string): void {
    const { limits, logger, random, scheduler } = this.#options;
    if (error !== this.#lastError) {
      const { nodeId, address } = this.peer;
      logger.info('peer not reached', { nodeId, address, reason: error });
      this.#lastError = error;
    }
    const full = Math.min(
      limits.reconnectDelayMsMax,
      limits.reconnectDelayMsMin * 2 ** Math.min(this.#attempts, 16),
    );
    this.#attempts++;
    const timer = scheduler.after(full * (0.5 + 0.5 * random()), () => this.#dial());
    this.#state = { name: 'backoff', timer };
  }
}

/** Backoff starts after this many consecutive short-lived connections. */
const LOSSES_MAX = 3;
/** One in this many consecutive attempts has longer timeouts, by this factor. */
const LONG_ATTEMPT_PERIOD = 5;
const LONG_ATTEMPT_FACTOR = 3;

function endAttempt({ timer, stream, client }: Attempt): void {
  timer.cancel();
  endStream(stream, client);
}

function endStream(stream: OutgoingStream, client: Client): void {
  stream.removeAllListeners('data');
  stream.cancel();
  client.close();
}

/**
 * The dialing node replaces a TLS connection after this fraction of its maximum age, plus jitter,
 * so that it does so before the peer closes the connection.
 */
export const PEER_AGE_FACTOR_MIN = 0.8;

/**
 * Frames below this size are never copied. They are too small to carry entry data, so the log keeps
 * no reference to their buffer.
 */
const ENTRY_FRAME_BYTES_MIN = 64;

/**
 * Copies a frame that is a small slice of a large buffer. Otherwise a 100-byte view of the frame
 * could keep an 8 KiB slab in memory.
 */
export function ownBytes(frame: Uint8Array): Uint8Array {
  if (frame.length < ENTRY_FRAME_BYTES_MIN) return frame;
  return frame.buffer.byteLength > 2 * frame.length ? new Uint8Array(frame) : frame;
}

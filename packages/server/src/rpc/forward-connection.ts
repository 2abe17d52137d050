import {
  Code,
  CodecError,
  decodeForwardResponse,
  encodeForwardRequest,
  type Origin,
  piecesBytes,
} from '@cashe/codec';
import {
  type CancelSignal,
  type ForwardedCall,
  type ForwardedResponse,
  notServed,
  Quotas,
  type TimerHandle,
  transmissionOf,
} from '@cashe/host';
import { PeerHello } from '@cashe/proto';
import type { Client, StatusObject } from '@grpc/grpc-js';
import { DirectWriter } from '../net/grpc-js/direct-writer.js';
import { plainReason } from '../net/plain-reason.js';
import { createPeerClient, type DialTarget } from './dial.js';
import { tryDecode } from './errors.js';
import {
  decodeForwardedResponse,
  encodeCancellation,
  encodeForwardedCall,
  remainingMsOf,
} from './forward-codec.js';
import { checkResponse } from './hello.js';
import type { HelloExchange } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import { type LinkPeer, PEER_AGE_FACTOR_MIN } from './peer-link.js';
import { type OutgoingStream, openStream } from './service.js';
import { WriteStamps } from './write-delays.js';

export type ForwardDone = (reply: ForwardedResponse | undefined) => void;

/** A forwarded request that awaits its response, keyed by its sequence number on the stream. */
interface InFlight {
  readonly transmission: number;
  readonly origin: Origin;
  readonly bytes: number;
  /** Counts down once every SWEEP_MS. The request times out when this drops below zero. */
  sweepsLeft: number;
  readonly done: ForwardDone;
  /** Aborted when the client cancels the request. */
  readonly signal: CancelSignal | undefined;
}

const SWEEP_MS = 500;
/** The timeout for requests that have no deadline. */
const REMAINING_MS_DEFAULT = 5000;

/**
 * A dedicated connection that forwards requests to one peer. Responses are matched to requests by
 * number. If the stream breaks, the requests in flight have an unknown outcome.
 */
export class ForwardConnection {
  readonly #peer: LinkPeer;
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #onClosed: () => void;
  readonly #inFlight = new Map<number, InFlight>();
  readonly #client: Client;
  readonly #writer: DirectWriter;
  readonly #stream: OutgoingStream;
  readonly #sweeper: TimerHandle;
  readonly #ageTimer: TimerHandle | undefined;
  readonly #calls: Quotas;
  readonly #bytes: Quotas;
  readonly #stamps = new WriteStamps();
  #lastNumber = 0;
  /** True once the peer's handshake message (`PeerHello`) has been received and verified. */
  #isIntroduced = false;
  #isOld = false;
  #isRetired = false;
  #isClosed = false;

  constructor(
    peer: LinkPeer,
    target: DialTarget,
    options: TransportOptions,
    hellos: HelloExchange,
    onClosed: () => void,
  ) {
    this.#peer = peer;
    this.#options = options;
    this.#hellos = hellos;
    this.#onClosed = onClosed;
    const { limits, scheduler, tls } = options;
    this.#calls = new Quotas('forwardedCalls', () => limits.forwardsInFlightMax);
    this.#bytes = new Quotas('forwardedBytes', () => limits.forwardBytesMax);
    const { nodeId } = peer;
    this.#client = createPeerClient(target, options, { nodeId });
    this.#stream = openStream(this.#client, 'forward');
    this.#sweeper = scheduler.every(SWEEP_MS, () => this.#sweep());
    const ageMs = limits.connectionAgeMs * PEER_AGE_FACTOR_MIN;
    this.#ageTimer = tls && scheduler.after(ageMs, () => this.#setOld());
    this.#stream.on('data', (bytes: Buffer) => this.#onResponse(bytes));
    this.#stream.on('error', () => undefined); // The 'status' event reports the same error.
    this.#stream.on('status', (ended: StatusObject) => this.#onEnd(plainReason(ended.details)));
    const hello = PeerHello.encode(hellos.hello(nodeId)).finish();
    this.#writer = new DirectWriter(this.#stream, encodeForwardRequest({ kind: 'hello', hello }));
  }

  /** True if the connection should be replaced before the peer's age limit ends it. TLS only. */
  get isOld(): boolean {
    return this.#isOld;
  }

  forward(call: ForwardedCall, done: ForwardDone): void {
    const number = this.#lastNumber + 1;
    const frame = encodeForwardedCall(this.#stamps.stamped(call, Date.now()), number);
    const { forwardGraceMs } = this.#options.limits;
    const { origin } = call;
    const bytes = this.#bytes.chargeFor(piecesBytes(frame));
    const exhausted = this.#charge(origin, bytes);
    if (exhausted !== undefined) {
      const message = `${exhausted.rejection} (to node ${this.#peer.nodeId})`;
      done(notServed(call, Code.BUSY, message));
      return;
    }
    this.#lastNumber = number;
    const signal = call.kind === 'admin' ? call.signal : undefined;
    const onLeft = (): void => this.#writer.write(encodeCancellation(number));
    signal?.addEventListener('abort', onLeft);
    const waitMs = (remainingMsOf(call) ?? REMAINING_MS_DEFAULT) + forwardGraceMs;
    this.#inFlight.set(number, {
      transmission: transmissionOf(call),
      origin,
      bytes,
      sweepsLeft: Math.ceil(waitMs / SWEEP_MS),
      signal,
      done: (reply) => {
        signal?.removeEventListener('abort', onLeft);
        this.#stamps.responded(call, reply);
        done(reply);
      },
    });
    this.#writer.write(frame);
  }

  /** Returns the quota that is used up, if there is one. */
  #charge(origin: Origin, bytes: number): Quotas | undefined {
    if (!this.#calls.take(origin, 1)) return this.#calls;
    if (this.#bytes.take(origin, bytes)) return undefined;
    this.#calls.give(origin, 1);
    return this.#bytes;
  }

  /** Closes the connection once the requests in flight have completed. */
  retire(): void {
    this.#isRetired = true;
    if (this.#inFlight.size === 0) this.close();
  }

  /** Closes the connection. Requests in flight complete with an unknown outcome. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#sweeper.cancel();
    this.#ageTimer?.cancel();
    this.#stream.removeAllListeners('data');
    this.#stream.cancel();
    this.#client.close();
    this.#onClosed();
    const lost = [...this.#inFlight.values()];
    this.#inFlight.clear();
    for (const { done } of lost) done(undefined);
  }

  /**
   * Marks the connection as due for replacement, and closes it now if it is idle. The next request
   * opens a new connection.
   */
  #setOld(): void {
    this.#isOld = true;
    if (this.#inFlight.size === 0) this.close();
  }

  #onResponse(bytes: Buffer): void {
    if (this.#isClosed) return;
    const decoded = tryDecode(() => decodeResponse(bytes));
    if (decoded instanceof CodecError) {
      this.#onEnd(decoded.message);
      return;
    }
    if ('hello' in decoded) {
      const clusterId = this.#hellos.attachment?.clusterId ?? '';
      const error = checkResponse(decoded.hello, clusterId, this.#peer);
      if (error === undefined) this.#isIntroduced = true;
      else this.#onEnd(error);
    } else if (!this.#isIntroduced) {
      this.#onEnd('the first response carries no hello');
    } else {
      this.#settle(decoded.transmission, decoded.reply);
    }
  }

  #settle(number: number, reply: ForwardedResponse | undefined): void {
    const call = this.#inFlight.get(number);
    if (call === undefined) return; // The request has already timed out.
    this.#inFlight.delete(number);
    this.#calls.give(call.origin, 1);
    this.#bytes.give(call.origin, call.bytes);
    const { transmission } = call;
    if (reply === undefined || reply.kind === 'admin') call.done(reply);
    else call.done({ ...reply, transmission });
    if ((this.#isRetired || this.#isOld) && this.#inFlight.size === 0) this.close();
  }

  #onEnd(reason: string): void {
    if (this.#isClosed) return;
    if (this.#inFlight.size > 0) {
      const { nodeId } = this.#peer;
      const calls = this.#inFlight.size;
      this.#options.logger.warn('forwarded calls lost', { nodeId, calls, reason });
    }
    this.close();
  }

  /** Completes timed-out requests with an unknown outcome. */
  #sweep(): void {
    if (this.#options.isPaused?.(this.#peer.nodeId) === true) return;
    for (const [number, call] of this.#inFlight) {
      call.sweepsLeft--;
      if (call.sweepsLeft < 0) this.#settle(number, undefined);
    }
  }
}

type Decoded =
  | { readonly hello: PeerHello }
  | { readonly transmission: number; readonly reply: ForwardedResponse };

function decodeResponse(bytes: Buffer): Decoded {
  const response = decodeForwardResponse(bytes);
  if (response.kind === 'hello') return { hello: PeerHello.decode(response.hello) };
  return decodeForwardedResponse(response);
}

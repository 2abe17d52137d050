import {
  Code,
  CodecError,
  decodeForwardRequest,
  encodeForwardResponse,
  Outcome,
  piecesBytes,
} from '@cashe/codec';
import {
  chargeOf,
  type ForwardedCall,
  type ForwardedResponse,
  type ForwardingNode,
  notServed,
  type TimerHandle,
  transmissionOf,
} from '@cashe/host';
import { PeerHello } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { DirectCall } from '../net/direct-call.js';
import { type CallRejection, tryDecode } from './errors.js';
import { decodeAdminCall, encodeForwardedResponse, remainingMsOf } from './forward-codec.js';
import { type HelloExchange, isRejection, type PeerHandler } from './hello-exchange.js';
import type { TransportOptions } from './options.js';
import { malformed } from './service.js';
import { WriteDelays } from './write-delays.js';

/** Serves the `Forward` streams on which other nodes forward client requests to this node. */
export class ForwardServer {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #streams = new Set<ForwardStream>();

  constructor(options: TransportOptions, hellos: HelloExchange) {
    this.#options = options;
    this.#hellos = hellos;
  }

  accept(call: DirectCall): void {
    if (this.#streams.size >= this.#options.limits.incomingStreamsMax) {
      call.end({ code: status.RESOURCE_EXHAUSTED, details: 'too many streams' });
      return;
    }
    const stream = new ForwardStream(this.#options, this.#hellos, call, () => {
      this.#streams.delete(stream);
    });
    this.#streams.add(stream);
  }

  close(): void {
    const stopping = { code: status.UNAVAILABLE, details: 'the node is stopping' };
    for (const stream of [...this.#streams]) stream.reject(stopping);
  }
}

interface AcceptedPeer {
  readonly handler: PeerHandler;
  readonly from: ForwardingNode;
}

/** One incoming stream. Limits both the requests in flight and the unsent response bytes. */
class ForwardStream {
  readonly #options: TransportOptions;
  readonly #hellos: HelloExchange;
  readonly #call: DirectCall;
  readonly #onEnded: () => void;
  readonly #helloTimer: TimerHandle;
  /** The peer's identity and the request handler, set once its hello is accepted. */
  #peer: AcceptedPeer | undefined;
  /** Abort controllers of the admin requests in flight, by request id (`transmission`). */
  readonly #callers = new Map<number, AbortController>();
  readonly #delays = new WriteDelays();
  #inFlight = 0;
  /** The unsent responses. Large ones never end the stream, which many clients share. */
  #smallBytes = 0;
  #largeBytes = 0;
  #ended = false;

  constructor(
    options: TransportOptions,
    hellos: HelloExchange,
    call: DirectCall,
    onEnded: () => void,
  ) {
    this.#options = options;
    this.#hellos = hellos;
    this.#call = call;
    this.#onEnded = onEnded;
    this.#helloTimer = options.scheduler.after(options.limits.helloTimeoutMs, () =>
      this.reject({ code: status.DEADLINE_EXCEEDED, details: 'timed out waiting for hello' }),
    );
    call.onMessage = (bytes) => this.#onRequest(withoutPacket(bytes));
    call.onEnded = () => this.#end();
  }

  reject(rejection: CallRejection): void {
    this.#call.end(rejection);
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#helloTimer.cancel();
    this.#onEnded();
    // Cancel pending admin requests. The forwarding node reports their outcome as unknown.
    for (const caller of this.#callers.values()) caller.abort();
  }

  #onRequest(bytes: Uint8Array): void {
    if (this.#ended) return;
    const request = tryDecode(() => decodeRequest(bytes));
    if (request instanceof CodecError) {
      this.reject(malformed(request));
    } else if ('hello' in request) {
      this.#onHello(request.hello);
    } else if (this.#peer === undefined) {
      const details = 'the first message carries no hello';
      this.reject({ code: status.INVALID_ARGUMENT, details });
    } else if (request.call === undefined) {
      this.#callers.get(request.transmission)?.abort();
    } else {
      this.#onCall(this.#peer, request.transmission, request.call);
    }
  }

  #onHello(hello: PeerHello): void {
    this.#helloTimer.cancel();
    const checked = this.#hellos.check(hello, this.#call);
    if (isRejection(checked)) {
      this.reject(checked);
      return;
    }
    const { nodeId, nodeUid } = hello;
    this.#peer = { handler: checked.handler, from: { nodeId, nodeUid } };
    const response = PeerHello.encode(this.#hellos.hello(hello.nodeId)).finish();
    this.#call.write([encodeForwardResponse({ kind: 'hello', hello: response })]);
  }

  #onCall({ handler, from }: AcceptedPeer, transmission: number, call: ForwardedCall): void {
    if (call.kind === 'write' && this.#delays.isDelayed(call, Date.now())) {
      this.#sendSmall(transmission, notServed(call, Code.RETRY, DELAYED));
      return;
    }
    const { forwardsInFlightMax, forwardMsMax } = this.#options.limits;
    this.#inFlight++;
    if (this.#inFlight >= forwardsInFlightMax) this.#call.pause();
    let responded = false;
    const bounded = this.#withAbortSignal(withinDeadline(call, forwardMsMax), transmission);
    handler.onForwarded(bounded, from, (response) => {
      if (responded) return;
      responded = true;
      if (call.kind === 'admin') this.#callers.delete(transmission);
      this.#inFlight--;
      if (this.#inFlight < forwardsInFlightMax) this.#call.resume();
      this.#respond(transmission, call, response);
    });
  }

  /** Adds an abort signal to an admin request, so that the forwarding node can cancel it. */
  #withAbortSignal(call: ForwardedCall, transmission: number): ForwardedCall {
    if (call.kind !== 'admin') return call;
    const caller = new AbortController();
    this.#callers.set(transmission, caller);
    return { ...call, signal: caller.signal };
  }

  #respond(transmission: number, call: ForwardedCall, response: ForwardedResponse): void {
    if (this.#ended) return;
    const bytesMax = this.#options.limits.forwardAnswerBytesMax;
    const bytes = valueBytesOf(response);
    if (bytes <= SMALL_BYTES_MAX) this.#sendSmall(transmission, response);
    else if (response.kind === 'read' && this.#largeBytes >= bytesMax * READ_BACKLOG_FACTOR) {
      this.#sendSmall(transmission, notServed(call, Code.RETRY, BACKLOG));
    } else if (response.kind === 'write' && this.#largeBytes >= bytesMax * WRITE_BACKLOG_FACTOR) {
      const unknown = { code: Code.BUSY, outcome: Outcome.UNKNOWN, message: BACKLOG };
      this.#sendSmall(transmission, { ...response, ...unknown, firstRevision: 0, exceptions: [] });
    } else {
      this.#largeBytes += bytes;
      this.#call.write(encodeForwardedResponse(response, transmission), () => {
        this.#largeBytes -= bytes;
      });
    }
  }

  #sendSmall(transmission: number, response: ForwardedResponse): void {
    const frame = encodeForwardedResponse(response, transmission);
    const { forwardAnswerBytesMax } = this.#options.limits;
    const bytes = chargeOf(piecesBytes(frame), forwardAnswerBytesMax);
    this.#smallBytes += bytes;
    if (this.#smallBytes > forwardAnswerBytesMax) {
      const details = 'the peer is not reading its responses';
      this.reject({ code: status.RESOURCE_EXHAUSTED, details });
      return;
    }
    this.#call.write(frame, () => {
      this.#smallBytes -= bytes;
    });
  }
}

/** A view would keep its whole network packet in memory for as long as the call waits. */
function withoutPacket(message: Uint8Array): Uint8Array {
  return message.buffer.byteLength > 2 * message.length ? Buffer.from(message) : message;
}

/** A peer that reads its responses does not leave enough of this size unsent to reach the limit. */
const SMALL_BYTES_MAX = 8 * 1024;
/**
 * A large response is replaced with a request to retry once the unsent ones take this multiple of
 * the limit. A read is simply repeated, but the leader keeps few results for the retries of writes.
 */
const READ_BACKLOG_FACTOR = 1 / 2;
const WRITE_BACKLOG_FACTOR = 4;
const BACKLOG = 'too many large responses are being forwarded: retry';
const DELAYED = 'the write was delayed on its way to the leader';

function valueBytesOf(response: ForwardedResponse): number {
  let bytes = 0;
  if (response.kind === 'read') for (const { value } of response.results) bytes += value.length;
  if (response.kind !== 'write') return bytes;
  for (const { previous, result } of response.exceptions) {
    bytes += (previous?.value.length ?? 0) + (result?.length ?? 0);
  }
  return bytes;
}

type Decoded =
  | { readonly hello: PeerHello }
  | { readonly transmission: number; readonly call: ForwardedCall | undefined };

function decodeRequest(bytes: Uint8Array): Decoded {
  const request = decodeForwardRequest(bytes);
  if (request.kind === 'hello') return { hello: PeerHello.decode(request.hello) };
  if (request.kind === 'admin') return decodeAdminCall(request.admin);
  return { transmission: transmissionOf(request), call: request };
}

/**
 * Caps the request's timeout at `msMax`. A request to close a session carries no timeout, and is
 * returned unchanged.
 */
function withinDeadline(call: ForwardedCall, msMax: number): ForwardedCall {
  const remainingMs = remainingMsOf(call);
  if (remainingMs === undefined || remainingMs <= msMax) return call;
  switch (call.kind) {
    case 'write':
      return { ...call, batch: { ...call.batch, remainingMs: msMax } };
    case 'read':
      return { ...call, batch: { ...call.batch, remainingMs: msMax } };
    case 'open':
      return { ...call, open: { ...call.open, remainingMs: msMax } };
    case 'admin':
      return { ...call, remainingMs: msMax };
    case 'close':
      return call;
  }
}

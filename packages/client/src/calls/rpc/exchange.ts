/** One attempt at a call, which sends the request and buffers the responses. */
import type { ClientHttp2Session } from 'node:http2';
import type { CasheOutcome } from '@cashe/engine/api';
import { type CallEnd, type CallTarget, GrpcCall } from '../../transport/call.js';
import { explained } from '../../transport/explain.js';
import { HttpError } from '../../transport/http-error.js';
import { missingRouteOf, RouteError, RpcError, statusName } from './error.js';

const outcomes: ReadonlyMap<unknown, CasheOutcome> = new Map([
  ['committed', 'committed'],
  ['not_committed', 'notCommitted'],
  ['unknown', 'unknown'],
]);

interface ExchangeOwner {
  readonly isTls: boolean;
  /** Called whenever data arrives from the peer. */
  onHeard(): void;
  onEnded(exchange: Exchange): void;
}

export class Exchange {
  readonly address: string;
  readonly messages: Uint8Array[] = [];
  /** The size of the request until its first response, and 0 from then on. */
  pendingBytes: number;
  /** Whether a node or a proxy has sent a message or ended the call. */
  hasResponse = false;
  isEnded = false;
  failure: RpcError | undefined;
  /** Called after each message, and at the end. */
  onChange: () => void = () => undefined;
  onReceiving: (() => void) | undefined;
  /** Called if the node reports a commit ahead of its response. */
  onCommitted: (() => void) | undefined;
  readonly #call: GrpcCall<Uint8Array>;
  readonly #owner: ExchangeOwner;

  constructor(
    session: ClientHttp2Session,
    target: CallTarget,
    request: Uint8Array,
    owner: ExchangeOwner,
  ) {
    this.address = target.authority;
    this.pendingBytes = request.length;
    this.#owner = owner;
    this.#call = new GrpcCall(session, target, {
      decode: (message) => message,
      onMessage: (message) => {
        this.#noteResponse();
        // Backpressure: a slow consumer must not make a stream pile up in memory.
        if (this.messages.push(message) > 1) this.#call.pause();
        this.onChange();
      },
      onDrain: () => undefined,
      onReceiving: () => {
        owner.onHeard();
        this.onReceiving?.();
      },
      onResponse: (headers) => {
        if (headers['cashe-committed'] !== undefined) this.onCommitted?.();
      },
      onEnded: (end) => {
        if ('status' in end || end.error instanceof HttpError) this.#noteResponse();
        this.#end(this.#failureOf(end));
      },
    });
    this.#call.send(request);
    this.#call.finish();
  }

  take(): Uint8Array | undefined {
    if (this.messages.length <= 1) this.#call.resume();
    return this.messages.shift();
  }

  cancel(failure?: RpcError): void {
    if (this.isEnded) return;
    this.#call.cancel();
    // A paused stream would never close.
    this.#call.resume();
    this.#end(failure);
  }

  #noteResponse(): void {
    this.hasResponse = true;
    this.pendingBytes = 0;
    this.#owner.onHeard();
  }

  #end(failure: RpcError | undefined): void {
    this.isEnded = true;
    this.failure = failure;
    this.#owner.onEnded(this);
    this.onChange();
  }

  #failureOf(end: CallEnd): RpcError | undefined {
    const { address } = this;
    const { headers, wasRefused } = this.#call;
    if ('status' in end) {
      if (end.status === 0) return undefined;
      const outcome = outcomes.get(headers['cashe-outcome']);
      const error = new RpcError(address, statusName(end.status), end.message, outcome, headers);
      return missingRouteOf(error) ?? error;
    }
    const status = end.error instanceof HttpError ? end.error.code : 'UNAVAILABLE';
    const outcome = wasRefused || status !== 'UNAVAILABLE' ? 'notCommitted' : undefined;
    return new RouteError(
      address,
      status,
      explained(end.error, address, this.#owner.isTls),
      outcome,
    );
  }
}

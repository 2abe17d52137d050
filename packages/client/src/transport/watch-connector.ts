/**
 * Opens KV.Watch streams. All watches of a client share a dedicated connection to one node, so that
 * backpressure from a slow watch cannot delay other calls. If that node fails, the watches resume
 * on another node.
 */
import { decodeWatchPart, encodeWatchQuery, type WatchPart, type WatchQuery } from '@cashe/codec';
import type { CasheErrorCode } from '../core/error.js';
import type { LinkFailure, WatchConnector, WatchHandler, WatchStream } from '../core/ports.js';
import { type CallEnd, GrpcCall } from './call.js';
import { Connection } from './connection.js';
import { endpointOf } from './endpoint.js';
import { failureOf, type Peer } from './session-connector.js';
import type { TlsSource } from './tls-source.js';
import { type Authorization, authorizationOf, type TokenSource } from './token.js';

const watchPath = '/cashe.v1.KV/Watch';

/** The gRPC statuses that mean that the watch request was rejected, not that the node failed. */
const codes: ReadonlyMap<number, CasheErrorCode> = new Map([
  [3, 'INVALID_ARGUMENT'],
  [8, 'RESOURCE_EXHAUSTED'],
]);

interface Dialled {
  readonly peer: Peer;
  readonly connection: Connection;
}

export class GrpcWatchConnector implements WatchConnector {
  readonly #tls: TlsSource | undefined;
  readonly #authorization: Authorization;
  /** The connection that new watches use, and the number of its open streams. */
  #current: { readonly dialled: Promise<Dialled>; streams: number } | undefined;

  constructor(tls: TlsSource | undefined, token: TokenSource | undefined) {
    this.#tls = tls;
    this.#authorization = authorizationOf(token);
  }

  open(address: () => string, query: WatchQuery, handler: WatchHandler): WatchStream {
    const node = this.#current ?? { dialled: this.#dial(address()), streams: 0 };
    this.#current = node;
    node.streams += 1;
    return new GrpcWatch(node.dialled, query, handler, (hasFailed) => {
      node.streams -= 1;
      const isIdle = node.streams === 0;
      if (this.#current === node && (hasFailed || isIdle)) this.#current = undefined;
      // If dialling failed, there is no connection to close.
      if (isIdle) node.dialled.then(({ connection }) => connection.close()).catch(() => undefined);
    });
  }

  async #dial(address: string): Promise<Dialled> {
    const authorization = this.#authorization;
    const [header, frame] = await Promise.all([
      typeof authorization === 'function' ? authorization() : authorization,
      this.#tls?.frame(),
    ]);
    const endpoint = endpointOf(address);
    if (endpoint === undefined)
      throw new Error(`${JSON.stringify(address)} is not a valid host:port address`);
    const peer = { address, authorization: header, isTls: frame !== undefined };
    return { peer, connection: new Connection(endpoint, frame) };
  }
}

class GrpcWatch implements WatchStream {
  readonly #handler: WatchHandler;
  readonly #onLeft: (hasFailed: boolean) => void;
  #call: GrpcCall<WatchPart> | undefined;
  #isPaused = false;
  #isOver = false;

  constructor(
    dialled: Promise<Dialled>,
    query: WatchQuery,
    handler: WatchHandler,
    onLeft: (hasFailed: boolean) => void,
  ) {
    this.#handler = handler;
    this.#onLeft = onLeft;
    dialled.then(
      (node) => this.#begin(node, query),
      (error: unknown) => this.#end({ code: 'UNAVAILABLE', message: String(error) }),
    );
  }

  pause(): void {
    this.#isPaused = true;
    this.#call?.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#call?.resume();
  }

  close(hasFailed = false): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#call?.cancel();
    this.#onLeft(hasFailed);
  }

  #begin({ connection, peer }: Dialled, query: WatchQuery): void {
    if (this.#isOver) return;
    const { address: authority, authorization } = peer;
    const target = { path: watchPath, authority, authorization };
    const call = new GrpcCall<WatchPart>(connection.session, target, {
      decode: decodeWatchPart,
      onMessage: (part) => this.#handler.onPart(part),
      onDrain: () => undefined,
      onEnded: (end) => this.#end(reasonOf(end, peer)),
    });
    this.#call = call;
    call.send(encodeWatchQuery(query));
    call.finish();
    if (this.#isPaused) call.pause();
  }

  #end(failure: LinkFailure): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onLeft(true);
    this.#handler.onEnded(failure);
  }
}

function reasonOf(end: CallEnd, peer: Peer): LinkFailure {
  const failure = failureOf(end, peer);
  const code = 'status' in end ? codes.get(end.status) : undefined;
  return code === undefined ? failure : { ...failure, code };
}

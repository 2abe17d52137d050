/** What grpc-js is told of new streams, and what it is spared. */
import {
  constants,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { status } from '@grpc/grpc-js';
import { capTimeout } from '../grpc-timeout.js';
import { ownPieces } from './own-pieces.js';

/** False: it is for others to answer. */
export type ServeStream = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => boolean;

/** A broken stream may still end by itself, with its status, when all of it is written. */
const brokenMsMax = 1_000;

/**
 * Listeners that are there now hear of a stream only while it can be answered. Node tells of a
 * stream a moment after it came: a client that opens a call and resets it, or breaks its
 * connection, in the same packet has ended the stream by then. grpc-js answers all the same, Node
 * throws, and nobody is there to catch it.
 *
 * Calls of `untimedPaths`, whose answer is a stream, come without their deadline: it is left to the
 * client, which ends the call by then. When grpc-js ends one in the middle of its answers, what is
 * written next breaks the stream without the client, or anybody, being told. The same happens when
 * it ends a call for a message it cannot take while answers are written; a stream that broke is
 * therefore ended here, with what gRPC clients see as RESOURCE_EXHAUSTED.
 *
 * Streams for which `take` returns false are ended by it, and those for which `serve` returns true
 * are answered by it: nobody else hears of them.
 */
export function serveLiveStreams(
  server: Http2Server,
  untimedPaths: ReadonlySet<string>,
  take: (stream: ServerHttp2Stream, path: string | undefined) => boolean,
  serve: ServeStream = () => false,
): void {
  const listeners = server.listeners('stream');
  server.removeAllListeners('stream');
  server.on('stream', (stream, headers, ...rest) => {
    if (stream.destroyed || stream.closed) {
      stream.on('error', () => undefined); // It comes yet, and nobody else listens.
      return;
    }
    if (!take(stream, headers[':path'])) return;
    const encoding = headers['grpc-encoding'];
    if (encoding !== undefined && encoding !== IDENTITY) {
      rejectEncoding(stream, String(encoding));
      return;
    }
    if (untimedPaths.has(headers[':path'] ?? '')) delete headers['grpc-timeout'];
    ownPieces(stream);
    if (!serve(stream, headers)) {
      tellEncodings(stream);
      capTimeout(headers);
      for (const listener of listeners) Reflect.apply(listener, server, [stream, headers, ...rest]);
    }
    stream.once('error', () => endBroken(stream));
  });
}

const IDENTITY = 'identity';
const SHOWN_MAX = 32;

/** grpc-js says in each answer that it takes gzip: a client may compress its next call then. */
function tellEncodings(stream: ServerHttp2Stream): void {
  const { respond } = stream;
  stream.respond = (head, options) =>
    respond.call(stream, { ...head, 'grpc-accept-encoding': IDENTITY }, options);
}

/**
 * A compressed message is small where it is counted and as large as any may be where it is held,
 * before anybody asked who sends it. Refused as gRPC's compression specification says, with what
 * is accepted.
 */
function rejectEncoding(stream: ServerHttp2Stream, encoding: string): void {
  stream.on('error', () => undefined); // The client's doing; the stream ends anyway.
  const message = `messages are taken uncompressed, not with ${encoding.slice(0, SHOWN_MAX)}`;
  const head = { ':status': 200, 'content-type': 'application/grpc' };
  const trailers = {
    'grpc-status': String(status.UNIMPLEMENTED),
    'grpc-message': encodeURI(message),
    'grpc-accept-encoding': IDENTITY,
    'cashe-outcome': 'not_committed',
  };
  stream.respond({ ...head, ...trailers }, { endStream: true });
  // Nothing of its request is wanted.
  stream.close(constants.NGHTTP2_NO_ERROR);
}

/** Node leaves a stream half open for ever when it is written to after its end. */
function endBroken(stream: ServerHttp2Stream): void {
  if (stream.destroyed || stream.closed) return;
  const end = (): void => stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  const timer = setTimeout(end, brokenMsMax);
  stream.once('close', () => clearTimeout(timer));
}

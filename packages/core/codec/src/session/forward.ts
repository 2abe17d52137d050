/**
 * Codec of the Forward stream, on which a node relays client requests to the leader. It carries the
 * Session stream's message bodies together with the client's identity.
 */

import type { Bytes } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import type {
  CloseSession,
  OpenSession,
  ReadBatch,
  ReadResponse,
  SessionCallResponse,
  WriteBatch,
  WriteResponse,
} from '../types.js';
import { decodeOneof, encodeOneof } from '../wire/oneof.js';
import { joinPieces, type Pieces } from '../wire/pieces.js';
import { utf8Bytes } from '../wire/utf8.js';
import type { WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import { REQUEST_BASE_BYTES_MAX } from './body-sizes.js';
import {
  readCloseSession,
  readOpenSession,
  readReadBatch,
  readWriteBatch,
  writeCloseSession,
  writeOpenSession,
  writeReadBatch,
  writeWriteBatch,
} from './gen/bodies.js';
import { hintBytesMax, readHint, writeHints } from './read-keys.js';
import { encodeSessionResponse, readCallResponse } from './session-messages.js';

/** The client behind a request, as reported by the node that the client connected to. */
export interface Origin {
  readonly principal: string;
  /** The client's `address:port`; empty for a node's own requests. */
  readonly address: string;
  /** Id of the forwarding node. It is set by the receiver and is not part of the message. */
  readonly via?: string;
  /**
   * The network part of `address`, by which quotas tell anonymous clients apart. Set by the
   * receiver.
   */
  readonly network?: string;
  /** The forwarding node cannot reach the leader, and asks the receiver to pass the call on. */
  readonly needsRelay?: boolean;
}

export interface ForwardedWrite {
  readonly kind: 'write';
  readonly batch: WriteBatch;
  readonly origin: Origin;
  /** The stored keys that reads on the forwarding node have found and it has not reported yet. */
  readonly recencyHints?: readonly Bytes[] | undefined;
  /** The transport sets these two, by which the receiver recognizes a delayed write. */
  readonly sentMs?: number | undefined;
  readonly isResent?: boolean | undefined;
}
type Envelope = Omit<ForwardedWrite, 'kind' | 'batch'>;
interface ForwardedRead {
  readonly kind: 'read';
  readonly batch: ReadBatch;
  readonly origin: Origin;
}
interface ForwardedOpen {
  readonly kind: 'open';
  readonly open: OpenSession;
  readonly origin: Origin;
}
interface ForwardedClose {
  readonly kind: 'close';
  readonly close: CloseSession;
  readonly origin: Origin;
}
/** `hello` (PeerHello) and `admin` (ForwardedAdmin) are rare, so their bodies stay encoded here. */
export type ForwardRequest =
  | { readonly kind: 'hello'; readonly hello: Uint8Array }
  | ForwardedWrite
  | ForwardedRead
  | ForwardedOpen
  | ForwardedClose
  | { readonly kind: 'admin'; readonly admin: Uint8Array };

/** `admin` holds an encoded ForwardedAdminAnswer. */
export type ForwardResponse =
  | { readonly kind: 'hello'; readonly hello: Uint8Array }
  | WriteResponse
  | ReadResponse
  | SessionCallResponse
  | { readonly kind: 'admin'; readonly admin: Uint8Array };

export function encodeForwardRequest(message: ForwardRequest): Uint8Array {
  return joinPieces(forwardRequestPieces(message));
}

export function forwardRequestPieces(message: ForwardRequest): Pieces {
  switch (message.kind) {
    case 'hello':
      return [encodeOpaque(1, message.hello)];
    case 'write':
      return encodeForwarded(2, message.batch.ops.length, message, (writer) => {
        writeWriteBatch(writer, message.batch);
      });
    case 'read':
      return encodeForwarded(3, message.batch.ops.length, message, (writer) => {
        writeReadBatch(writer, message.batch);
      });
    case 'open':
      return encodeForwarded(4, 0, message, (writer) => {
        writeOpenSession(writer, message.open);
      });
    case 'close':
      return encodeForwarded(5, 0, message, (writer) => {
        writeCloseSession(writer, message.close);
      });
    case 'admin':
      return [encodeOpaque(6, message.admin)];
  }
}

export function encodeForwardResponse(message: ForwardResponse): Uint8Array {
  switch (message.kind) {
    case 'hello':
      return encodeOpaque(1, message.hello);
    case 'admin':
      return encodeOpaque(5, message.admin);
    default:
      return encodeSessionResponse(message);
  }
}

const OPAQUE_FRAMING_BYTES_MAX = 32;

function encodeOpaque(field: number, body: Uint8Array): Uint8Array {
  const writer = new WireWriter(OPAQUE_FRAMING_BYTES_MAX + body.length);
  writer.bytesAlways(field, body);
  return writer.finish();
}

/** Writes the request body as field 1, and the client's principal and address as fields 2 and 3. */
function encodeForwarded(
  field: number,
  opsBytes: number,
  { origin, recencyHints = [], sentMs = 0, isResent = false }: Envelope,
  writeBody: (writer: WireWriter) => void,
): Pieces {
  const { principal, address } = origin;
  const bodyBytesMax = REQUEST_BASE_BYTES_MAX + opsBytes;
  const originBytesMax = REQUEST_BASE_BYTES_MAX + utf8Bytes(principal) + utf8Bytes(address);
  const bytesMax = bodyBytesMax + originBytesMax + hintBytesMax(recencyHints);
  return encodeOneof(field, bytesMax, principal, (writer) => {
    writer.begin(1, bodyBytesMax);
    writeBody(writer);
    writer.end();
    writer.string(2, principal);
    writer.string(3, address);
    writeHints(writer, 4, recencyHints);
    writer.bool(5, origin.needsRelay === true);
    writer.uint(6, sentMs);
    writer.bool(7, isResent);
  });
}

/** `ops`, `hello` and `admin` are views into `bytes`. */
export function decodeForwardRequest(bytes: Uint8Array): ForwardRequest {
  return decodeOneof(bytes, readRequestBody);
}

/** Values, `hello` and `admin` are views into `bytes`. */
export function decodeForwardResponse(bytes: Uint8Array): ForwardResponse {
  return decodeOneof(bytes, readResponseBody);
}

function readRequestBody(reader: WireReader, tag: number): ForwardRequest | undefined {
  switch (tag) {
    case 0x0a:
      return { kind: 'hello', hello: reader.view() };
    case 0x12: {
      const { body, origin, recencyHints, sentMs, isResent } = readForwarded(
        reader,
        readWriteBatch,
      );
      return { kind: 'write', batch: body, origin, recencyHints, sentMs, isResent };
    }
    case 0x1a: {
      const { body, origin } = readForwarded(reader, readReadBatch);
      return { kind: 'read', batch: body, origin };
    }
    case 0x22: {
      const { body, origin } = readForwarded(reader, readOpenSession);
      return { kind: 'open', open: body, origin };
    }
    case 0x2a: {
      const { body, origin } = readForwarded(reader, readCloseSession);
      return { kind: 'close', close: body, origin };
    }
    case 0x32:
      return { kind: 'admin', admin: reader.view() };
    default:
      return undefined;
  }
}

function readForwarded<T>(
  reader: WireReader,
  read: (reader: WireReader) => T,
): Envelope & { readonly body: T } {
  let body: T | undefined;
  const recencyHints: Bytes[] = [];
  let [principal, address] = ['', ''];
  let needsRelay = false;
  let sentMs: number | undefined;
  let isResent: boolean | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) body = read(reader);
    else if (tag === 0x12) principal = reader.string();
    else if (tag === 0x1a) address = reader.string();
    else if (tag === 0x22) readHint(reader, recencyHints);
    else if (tag === 0x28) needsRelay = reader.bool();
    else if (tag === 0x30) sentMs = reader.uint();
    else if (tag === 0x38) isResent = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  if (body === undefined) throw new CodecError('a forwarded call has no body');
  const origin = needsRelay ? { principal, address, needsRelay } : { principal, address };
  const hints = recencyHints.length > 0 ? recencyHints : undefined;
  return { body, origin, recencyHints: hints, sentMs, isResent };
}

function readResponseBody(reader: WireReader, tag: number): ForwardResponse | undefined {
  switch (tag) {
    case 0x0a:
      return { kind: 'hello', hello: reader.view() };
    case 0x2a:
      return { kind: 'admin', admin: reader.view() };
    default:
      return readCallResponse(reader, tag);
  }
}

/**
 * Encodes the frames on the AppendEntries stream. A frame carries all
 * groups' messages to one peer from one loop iteration. Encoding copies no large entry, so
 * all peers share it. Decoded entries stay in the log, so they must not retain the frame.
 */

import {
  CodecError,
  createPieceWriter,
  createReader,
  createWriter,
  hintBytesMax,
  ownedBytes,
  type Pieces,
  type StateDigest,
  TRACEPARENT_BYTES,
  type WireReader,
  type WireWriter,
} from '@cashe/codec';
import type {
  DigestDecision,
  DigestReport,
  EntryTrace,
  GroupNotice,
  PauseMessage,
  ReadIndexRequest,
  ReadIndexResponse,
  ReceivedEntry,
  TracedAppend,
} from '@cashe/host';
import { PeerHello } from '@cashe/proto';
import type {
  AppendEntriesRequest,
  AppendEntriesResponse,
  Entry,
  EntryKind,
  GoneNotice,
  HeartbeatRequest,
  HeartbeatResponse,
} from '@cashe/raft';
import { decodeForApply } from '@cashe/store';
import { checkMembers, configurationCodec } from './configuration-codec.js';
import { decodeNamed } from './errors.js';
import {
  readAppendResponse,
  readDigestDecision,
  readDigestReport,
  readEntry,
  readEntryTrace,
  readGroupNotice,
  readHeartbeatRequest,
  readHeartbeatResponse,
  readPauseNotice,
  readPauseResponse,
  readReadIndexRequest,
  readReadIndexResponse,
  writeAppendResponse,
  writeDigestDecision,
  writeDigestReport,
  writeEntryTrace,
  writeGroupNotice,
  writeHeartbeatRequest,
  writeHeartbeatResponse,
  writePauseNotice,
  writePauseResponse,
  writeReadIndexRequest,
  writeReadIndexResponse,
} from './gen/peer-messages.js';
import { decodeGroupState, encodeGroupState } from './group-state-codec.js';

/** The messages sent on the AppendEntries stream. Votes and snapshots use separate RPCs. */
export type StreamMessage =
  | AppendEntriesRequest
  | TracedAppend
  | AppendEntriesResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | GoneNotice
  | DigestReport
  | DigestDecision
  | GroupNotice
  | ReadIndexRequest
  | ReadIndexResponse
  | PauseMessage;

export interface GroupedMessage {
  readonly group: number;
  readonly message: StreamMessage;
}

export interface Frame {
  readonly hello: PeerHello | undefined;
  readonly messages: readonly GroupedMessage[];
}

/** Upper bounds on the encoding overhead of an entry, a message and a trace. */
const ENTRY_OVERHEAD_BYTES = 24;
const MESSAGE_OVERHEAD_BYTES = 96;
const TRACE_BYTES = TRACEPARENT_BYTES + 16;
/** Upper bounds on the encoded size of a `GroupState`, a replica id and a `HeldIndex`. */
const GROUP_STATE_BYTES = 104;
const REPLICA_ID_BYTES = 8;
const HELD_INDEX_BYTES = 20;

/** The `GroupMessage` field number of each message kind. */
const fieldOf = {
  appendEntriesRequest: 5,
  appendEntriesResponse: 6,
  heartbeatRequest: 7,
  heartbeatResponse: 8,
  goneNotice: 9,
  digestReport: 10,
  digestVerdict: 11,
  groupNotice: 12,
  readIndexRequest: 14,
  readIndexResponse: 15,
  pauseNotice: 20,
  pauseResponse: 21,
} as const satisfies Record<StreamMessage['kind'], number>;

const kindNumber = { normal: 1, configuration: 2, noop: 3 } as const satisfies Record<
  EntryKind,
  number
>;
const entryKinds: readonly (EntryKind | undefined)[] = [
  undefined,
  'normal',
  'configuration',
  'noop',
];

/** An upper bound on the message's encoded size. */
export function frameBytesOf(message: StreamMessage): number {
  if (message.kind === 'groupNotice') return noticeBytes(message);
  if (message.kind === 'heartbeatRequest') {
    return MESSAGE_OVERHEAD_BYTES + (message.heldIndexes?.length ?? 0) * HELD_INDEX_BYTES;
  }
  if (message.kind === 'readIndexRequest') {
    return MESSAGE_OVERHEAD_BYTES + hintBytesMax(message.recencyHints);
  }
  if (message.kind !== 'appendEntriesRequest') return MESSAGE_OVERHEAD_BYTES;
  let bytes = MESSAGE_OVERHEAD_BYTES;
  for (const entry of message.entries) bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
  if ('traces' in message) bytes += message.traces.length * TRACE_BYTES;
  return bytes;
}

function noticeBytes({ about }: GroupNotice): number {
  const { voters, votersOutgoing, learners } = about.configuration;
  const named = voters.length + votersOutgoing.length + learners.length + about.caughtUp.length;
  return MESSAGE_OVERHEAD_BYTES + GROUP_STATE_BYTES + named * REPLICA_ID_BYTES;
}

/** Encodes a frame of messages, without a hello. */
export function encodeFrame(messages: readonly GroupedMessage[]): Pieces {
  let bytes = MESSAGE_OVERHEAD_BYTES;
  for (const { message } of messages) bytes += frameBytesOf(message);
  const writer = createPieceWriter(bytes);
  for (const { group, message } of messages) writeGroupMessage(writer, group, message);
  return writer.finishPieces();
}

/** Encodes the hello frame, which is the first frame in each direction. */
export function encodeHelloFrame(hello: PeerHello): Buffer {
  const writer = createWriter();
  writer.bytesAlways(1, PeerHello.encode(hello).finish());
  return asBuffer(writer.finish());
}

/** Throws a CodecError if the frame is malformed. */
export function decodeFrame(bytes: Uint8Array): Frame {
  const reader = createReader(bytes);
  let hello: PeerHello | undefined;
  const messages: GroupedMessage[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 18 || tag === 26) messages.push(readGroupMessage(reader));
    else if (tag === 10) hello = decodeHello(reader.view());
    else reader.skip(tag);
  }
  return { hello, messages };
}

/** Wraps `bytes` in a Buffer for grpc-js, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function decodeHello(bytes: Uint8Array): PeerHello {
  return decodeNamed('hello', () => PeerHello.decode(bytes));
}

function writeGroupMessage(writer: WireWriter, group: number, message: StreamMessage): void {
  const bytesHint = frameBytesOf(message);
  // Pause messages have their own field, which older releases skip. An unknown kind of message in
  // field 2 would make them close the stream.
  writer.begin(
    message.kind === 'pauseNotice' || message.kind === 'pauseResponse' ? 3 : 2,
    bytesHint,
  );
  writer.uint(1, group);
  writer.uint(2, message.from);
  writer.uint(3, message.to);
  writer.uint(4, message.term);
  writer.begin(fieldOf[message.kind], bytesHint);
  writeBody(writer, message);
  writer.end();
  writer.end();
}

function writeBody(writer: WireWriter, message: StreamMessage): void {
  switch (message.kind) {
    case 'appendEntriesRequest':
      writeAppendRequest(writer, message);
      return;
    case 'appendEntriesResponse':
      writeAppendResponse(writer, message);
      return;
    case 'heartbeatRequest':
      writeHeartbeatRequest(writer, message);
      return;
    case 'heartbeatResponse':
      writeHeartbeatResponse(writer, message);
      return;
    case 'readIndexRequest':
      writeReadIndexRequest(writer, message);
      return;
    case 'readIndexResponse':
      writeReadIndexResponse(writer, message);
      return;
    case 'digestReport':
      writeDigestReport(writer, message);
      return;
    case 'digestVerdict':
      writeDigestDecision(writer, message);
      return;
    case 'pauseNotice':
      writePauseNotice(writer, message);
      return;
    case 'pauseResponse':
      writePauseResponse(writer, message);
      return;
    case 'groupNotice':
      writeGroupNotice(writer, { state: encodeGroupState(message.about) });
      return;
    case 'goneNotice':
      return;
  }
}

function writeAppendRequest(
  writer: WireWriter,
  message: AppendEntriesRequest | TracedAppend,
): void {
  writer.uint(1, message.prevLogIndex);
  writer.uint(2, message.prevLogTerm);
  writer.uint(3, message.leaderCommit);
  writer.uint(4, message.clusterTime);
  for (const entry of message.entries) {
    writer.begin(5, entry.data.length + ENTRY_OVERHEAD_BYTES);
    writer.uint(1, entry.term);
    writer.uint(2, kindNumber[entry.kind]);
    writer.bytes(3, entry.data);
    writer.end();
  }
  if (!('traces' in message)) return;
  for (const trace of message.traces) {
    writer.begin(6, TRACE_BYTES);
    writeEntryTrace(writer, trace);
    writer.end();
  }
}

/** The common fields of a `GroupMessage`, which must precede its body on the wire. */
interface Head {
  from: number;
  to: number;
  term: number;
}

function readGroupMessage(reader: WireReader): GroupedMessage {
  const outer = reader.enter();
  const head: Head = { from: 0, to: 0, term: 0 };
  let group = 0;
  let message: StreamMessage | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) group = reader.uint32();
    else if (tag === 16) head.from = reader.uint();
    else if (tag === 24) head.to = reader.uint();
    else if (tag === 32) head.term = reader.uint();
    else if (message !== undefined) throw new CodecError('unexpected field after the message body');
    else message = readBody(reader, tag, head);
  }
  reader.leave(outer);
  if (message === undefined) throw new CodecError('the message has no body');
  if (message.from === 0 || message.to === 0 || message.from !== head.from) {
    throw new CodecError('replica ids must precede the message body');
  }
  return { group, message };
}

function readBody(reader: WireReader, tag: number, head: Head): StreamMessage {
  const { from, to, term } = head;
  switch (tag) {
    case 42:
      return readAppendRequest(reader, head);
    case 50:
      return readAppendResponse(reader, head);
    case 58:
      return readHeartbeatRequest(reader, head);
    case 66:
      return readHeartbeatResponse(reader, head);
    case 74:
      reader.skip(tag);
      return { kind: 'goneNotice', from, to, term };
    case 82:
      return { kind: 'digestReport', from, to, term, digest: digestOf(readDigestReport(reader)) };
    case 90: {
      const body = readDigestDecision(reader);
      return { kind: 'digestVerdict', from, to, term, digest: digestOf(body), agreed: body.agreed };
    }
    case 98:
      return {
        kind: 'groupNotice',
        ...head,
        about: decodeGroupState(readGroupNotice(reader).state),
      };
    case 114:
      return readReadIndexRequest(reader, head);
    case 122:
      return readReadIndexResponse(reader, head);
    case 162:
      return readPauseNotice(reader, head);
    case 170:
      return readPauseResponse(reader, head);
    default:
      throw new CodecError(`unknown message kind (tag ${tag})`);
  }
}

/** Hand-written, because it numbers and validates each entry as it reads it. */
function readAppendRequest(reader: WireReader, head: Head): StreamMessage {
  const outer = reader.enter();
  let prevLogIndex = 0;
  let prevLogTerm = 0;
  let leaderCommit = 0;
  let clusterTime = 0;
  const entries: Entry[] = [];
  let traces: EntryTrace[] | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 42) entries.push(readEntryAt(reader, prevLogIndex + entries.length + 1));
    else if (tag === 8) prevLogIndex = readPrevLogIndex(reader, entries.length);
    else if (tag === 16) prevLogTerm = reader.uint();
    else if (tag === 24) leaderCommit = reader.uint();
    else if (tag === 32) clusterTime = reader.uint();
    else if (tag === 50) {
      traces ??= [];
      traces.push(readTrace(reader, prevLogIndex, entries.length));
    } else reader.skip(tag);
  }
  reader.leave(outer);
  if (prevLogIndex + entries.length > Number.MAX_SAFE_INTEGER) {
    throw new CodecError('an index above 2^53 - 1');
  }
  const message: AppendEntriesRequest = {
    kind: 'appendEntriesRequest',
    from: head.from,
    to: head.to,
    term: head.term,
    prevLogIndex,
    prevLogTerm,
    entries,
    leaderCommit,
    clusterTime,
  };
  return traces === undefined ? message : { ...message, traces };
}

/** Reads the trace context of one log entry. That entry must come earlier in the same message. */
function readTrace(reader: WireReader, prevLogIndex: number, entryCount: number): EntryTrace {
  const { index, traceparent } = readEntryTrace(reader);
  const isHere = index > prevLogIndex && index <= prevLogIndex + entryCount;
  if (!isHere) throw new CodecError('a trace refers to an entry outside the message');
  if (traceparent.length > TRACEPARENT_BYTES) throw new CodecError('traceparent is too long');
  return { index, traceparent };
}

/** `prev_log_index` must precede the entries, because their indexes are derived from it. */
function readPrevLogIndex(reader: WireReader, entryCount: number): number {
  if (entryCount > 0) throw new CodecError('prev_log_index after the entries');
  return reader.uint();
}

function readEntryAt(reader: WireReader, index: number): Entry {
  const { term, kind: number, data } = readEntry(reader);
  const kind = entryKinds[number];
  if (kind === undefined) throw new CodecError('missing or unknown entry kind');
  if (term === 0) throw new CodecError('an entry has no term');
  return receivedEntry(term, index, kind, ownedBytes(data));
}

function digestOf({ digest }: { readonly digest: StateDigest | undefined }): StateDigest {
  if (digest === undefined) throw new CodecError('the digest message has no digest');
  return digest;
}

/**
 * Validates an entry from a peer, so that an undecodable entry never reaches the log. Throws a
 * CodecError if it is invalid.
 */
function receivedEntry(
  term: number,
  index: number,
  kind: EntryKind,
  data: Uint8Array,
): ReceivedEntry {
  switch (kind) {
    case 'normal':
      return { term, index, kind, data, decoded: decodeForApply(data) };
    case 'configuration':
      checkMembers(configurationCodec.decode(data));
      break;
    case 'noop':
      if (data.length > 0) throw new CodecError('a no-op entry must have no data');
      break;
  }
  return { term, index, kind, data, decoded: undefined };
}

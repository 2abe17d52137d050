/**
 * Hand-written protobuf encoding of the frames on the AppendEntries stream. A frame carries all
 * groups' messages to one peer from one loop iteration. Encoding allocates the frame once and
 * copies each entry once. Decoded entries stay in the log, so they must not retain the frame.
 */
import {
  CodecError,
  createReader,
  createWriter,
  hintBytesMax,
  ownedBytes,
  TRACEPARENT_BYTES,
  type WireReader,
  type WireWriter,
} from '@cashe/codec';
import type {
  Digest,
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
import { errorText } from '../net/errors.js';
import { checkMembers, configurationCodec } from './configuration-codec.js';
import { encodeGroupState, readGroupNotice } from './group-state-codec.js';
import { isPauseMessage, readPauseMessage, writePauseMessage } from './pause-codec.js';
import {
  readReadIndexRequest,
  readReadIndexResponse,
  writeReadIndexRequest,
  writeReadIndexResponse,
} from './read-index-codec.js';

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
const GROUP_STATE_BYTES = 64;
const REPLICA_ID_BYTES = 8;
const HELD_INDEX_BYTES = 20;
/**
 * A heartbeat lists, for each voter, a committed index that the voter has stored durably. This caps
 * the list when decoding, and is far above any real group's size.
 */
const HELD_INDEXES_MAX = 1024;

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
export function encodeFrame(messages: readonly GroupedMessage[]): Buffer {
  let bytes = MESSAGE_OVERHEAD_BYTES;
  for (const { message } of messages) bytes += frameBytesOf(message);
  const writer = createWriter(bytes);
  for (const { group, message } of messages) writeGroupMessage(writer, group, message);
  return asBuffer(writer.finish());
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
  try {
    return PeerHello.decode(bytes);
  } catch (error) {
    throw new CodecError(`hello: ${errorText(error)}`);
  }
}

function writeGroupMessage(writer: WireWriter, group: number, message: StreamMessage): void {
  const bytesHint = frameBytesOf(message);
  // Pause messages have their own field, which older releases skip. An unknown kind of message in
  // field 2 would make them close the stream.
  writer.begin(isPauseMessage(message) ? 3 : 2, bytesHint);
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
      writer.bool(1, message.success);
      writer.uint(2, message.matchIndex);
      writer.uint(3, message.prevLogIndex);
      writer.uint(4, message.hintIndex);
      writer.uint(5, message.hintTerm);
      if (message.appliedIndex !== undefined) writer.uintAlways(6, message.appliedIndex);
      writer.bool(7, message.rolledBack === true);
      return;
    case 'heartbeatRequest':
      writer.uint(1, message.leaderCommit);
      writer.uint(2, message.readRound);
      writer.uint(3, message.clusterTime);
      writer.uint(4, message.commitIndex);
      if (message.heldIndexes !== undefined) writeHeldIndexes(writer, message.heldIndexes);
      if (message.caughtUpIndex !== undefined) writer.uintAlways(6, message.caughtUpIndex);
      writer.bool(9, message.servesReadIndex === true);
      return;
    case 'heartbeatResponse':
      writer.uint(1, message.readRound);
      if (message.appliedIndex !== undefined) writer.uintAlways(2, message.appliedIndex);
      writer.uint(3, message.promisedMs);
      writer.bool(4, message.rolledBack === true);
      return;
    case 'readIndexRequest':
      writeReadIndexRequest(writer, message);
      return;
    case 'readIndexResponse':
      writeReadIndexResponse(writer, message);
      return;
    case 'goneNotice':
      return;
    case 'digestReport':
      writeDigest(writer, message.digest);
      return;
    case 'digestVerdict':
      writeDigest(writer, message.digest);
      writer.bool(2, message.agreed);
      return;
    case 'pauseNotice':
    case 'pauseResponse':
      writePauseMessage(writer, message);
      return;
    case 'groupNotice':
      writer.bytesAlways(1, encodeGroupState(message.about));
      return;
  }
}

type HeldIndex = NonNullable<HeartbeatRequest['heldIndexes']>[number];

function writeHeldIndexes(writer: WireWriter, heldIndexes: readonly HeldIndex[]): void {
  for (const { replicaId, index } of heldIndexes) {
    writer.begin(5, HELD_INDEX_BYTES);
    writer.uint(1, replicaId);
    writer.uint(2, index);
    writer.end();
  }
}

function readHeldIndex(reader: WireReader): HeldIndex {
  const outer = reader.enter();
  let replicaId = 0;
  let index = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) replicaId = reader.uint();
    else if (tag === 16) index = reader.uint();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { replicaId, index };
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
  for (const { index, traceparent } of message.traces) {
    writer.begin(6, TRACE_BYTES);
    writer.uint(1, index);
    writer.string(2, traceparent);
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
      return readGoneNotice(reader, head);
    case 82:
      return readDigestMessage(reader, head, false);
    case 90:
      return readDigestMessage(reader, head, true);
    case 98:
      return { kind: 'groupNotice', ...head, about: readGroupNotice(reader) };
    case 114:
      return readReadIndexRequest(reader, head);
    case 122:
      return readReadIndexResponse(reader, head);
    case 162:
      return readPauseMessage(reader, 'pauseNotice', head);
    case 170:
      return readPauseMessage(reader, 'pauseResponse', head);
    default:
      throw new CodecError(`unknown message kind (tag ${tag})`);
  }
}

function readAppendRequest(reader: WireReader, head: Head): StreamMessage {
  const outer = reader.enter();
  let prevLogIndex = 0;
  let prevLogTerm = 0;
  let leaderCommit = 0;
  let clusterTime = 0;
  const entries: Entry[] = [];
  let traces: EntryTrace[] | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 42) entries.push(readEntry(reader, prevLogIndex + entries.length + 1));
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
  const outer = reader.enter();
  let index = 0;
  let traceparent = '';
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) index = reader.uint();
    else if (tag === 18) traceparent = reader.string();
    else reader.skip(tag);
  }
  reader.leave(outer);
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

function readEntry(reader: WireReader, index: number): Entry {
  const outer = reader.enter();
  let term = 0;
  let kind: EntryKind | undefined;
  let data: Uint8Array = reader.bytes.subarray(0, 0);
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) term = reader.uint();
    else if (tag === 16) kind = entryKinds[reader.uint()];
    else if (tag === 26) data = reader.view();
    else reader.skip(tag);
  }
  reader.leave(outer);
  if (kind === undefined) throw new CodecError('missing or unknown entry kind');
  if (term === 0) throw new CodecError('an entry has no term');
  return receivedEntry(term, index, kind, ownedBytes(data));
}

function readAppendResponse(reader: WireReader, head: Head): StreamMessage {
  const outer = reader.enter();
  let success = false;
  let matchIndex = 0;
  let prevLogIndex = 0;
  let hintIndex = 0;
  let hintTerm = 0;
  let rolledBack: true | undefined;
  let appliedIndex: number | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) success = reader.bool();
    else if (tag === 16) matchIndex = reader.uint();
    else if (tag === 24) prevLogIndex = reader.uint();
    else if (tag === 32) hintIndex = reader.uint();
    else if (tag === 40) hintTerm = reader.uint();
    else if (tag === 48) appliedIndex = reader.uint();
    else if (tag === 56) rolledBack = reader.bool() || undefined;
    else reader.skip(tag);
  }
  reader.leave(outer);
  return {
    kind: 'appendEntriesResponse',
    from: head.from,
    to: head.to,
    term: head.term,
    success,
    matchIndex,
    prevLogIndex,
    hintIndex,
    hintTerm,
    appliedIndex,
    rolledBack,
  };
}

function readHeartbeatRequest(reader: WireReader, head: Head): StreamMessage {
  const outer = reader.enter();
  let leaderCommit = 0;
  let readRound = 0;
  let clusterTime = 0;
  let commitIndex = 0;
  let heldIndexes: HeldIndex[] | undefined;
  let caughtUpIndex: number | undefined;
  let servesReadIndex: true | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) leaderCommit = reader.uint();
    else if (tag === 16) readRound = reader.uint();
    else if (tag === 24) clusterTime = reader.uint();
    else if (tag === 32) commitIndex = reader.uint();
    else if (tag === 48) caughtUpIndex = reader.uint();
    else if (tag === 72) servesReadIndex = reader.bool() || undefined;
    else if (tag === 42) {
      heldIndexes ??= [];
      if (heldIndexes.length === HELD_INDEXES_MAX)
        throw new CodecError('heartbeat lists too many voters');
      heldIndexes.push(readHeldIndex(reader));
    } else reader.skip(tag);
  }
  reader.leave(outer);
  const { from, to, term } = head;
  const progress = { leaderCommit, commitIndex, readRound, clusterTime };
  return {
    kind: 'heartbeatRequest',
    from,
    to,
    term,
    ...progress,
    heldIndexes,
    caughtUpIndex,
    servesReadIndex,
  };
}

function readHeartbeatResponse(reader: WireReader, head: Head): StreamMessage {
  const outer = reader.enter();
  let readRound = 0;
  let appliedIndex: number | undefined;
  let promisedMs = 0;
  let rolledBack: true | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) readRound = reader.uint();
    else if (tag === 16) appliedIndex = reader.uint();
    else if (tag === 24) promisedMs = reader.uint();
    else if (tag === 32) rolledBack = reader.bool() || undefined;
    else reader.skip(tag);
  }
  reader.leave(outer);
  const { from, to, term } = head;
  const response = { readRound, appliedIndex, promisedMs, rolledBack };
  return { kind: 'heartbeatResponse', from, to, term, ...response };
}

function readGoneNotice(reader: WireReader, head: Head): StreamMessage {
  reader.view();
  return { kind: 'goneNotice', from: head.from, to: head.to, term: head.term };
}

function readDigestMessage(reader: WireReader, head: Head, checked: boolean): StreamMessage {
  const outer = reader.enter();
  let digest: Digest | undefined;
  let agreed = false;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 10) digest = readDigest(reader);
    else if (tag === 16 && checked) agreed = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  if (digest === undefined) throw new CodecError('the digest message has no digest');
  const { from, to, term } = head;
  if (!checked) return { kind: 'digestReport', from, to, term, digest };
  return { kind: 'digestVerdict', from, to, term, digest, agreed };
}

/** Writes a state digest as a nested `StateDigest` message. */
function writeDigest(writer: WireWriter, digest: Digest): void {
  writer.begin(1);
  writer.uint(1, digest.index);
  writer.fixed32(2, digest.high);
  writer.fixed32(3, digest.low);
  writer.end();
}

function readDigest(reader: WireReader): Digest {
  const outer = reader.enter();
  let index = 0;
  let high = 0;
  let low = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 8) index = reader.uint();
    else if (tag === 21) high = reader.fixed32();
    else if (tag === 29) low = reader.fixed32();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { index, high, low };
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

/**
 * Codec of a normal Raft log entry: the leader's header followed by each batch's unmodified bytes.
 * Decoding is strict, because every replica and every later replay must read exactly what the
 * leader wrote. An unknown field means a newer format, which this release must not apply. See
 * docs/internals.md#format-versions.
 */

import { changeableSettings, formatOfSettings, settingNames } from '../cluster/settings.js';
import { AUTO_SPLIT_FORMAT } from '../cluster/split-holds.js';
import { CodecError } from '../errors.js';
import { ENTRY_OPS_MAX, RECENCY_HINTS_MAX } from '../limits.js';
import type { KeySpan } from '../ops/key-span.js';
import { opsFormat } from '../ops/ops.js';
import type { BatchEnvelope, EntryCommand, EntryHeader, EntryPayload } from '../types.js';
import { ownedBytes } from '../wire/memory.js';
import { utf8Bytes } from '../wire/utf8.js';
import { seenOnce, WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import { readCommand, readEnvelope, readStateDigest } from './entry-reader.js';
import { commandBytesMax, writeCommand, writeEnvelope, writeStateDigest } from './entry-writer.js';

/** The fields of a node record that affect replica placement. */
interface Place {
  readonly cordoned: boolean;
  readonly zone: string;
}

/**
 * The format that added zones, cordons and the placement of shard replicas on a subset of nodes.
 */
const PLACES_FORMAT = 10;

/** The format that added group splits and slot migration. */
export const SLOTS_FORMAT = 11;

/** The newest format this release writes and applies, in entries and in snapshots. */
export const FORMAT_VERSION: number = Math.max(
  PLACES_FORMAT,
  SLOTS_FORMAT,
  formatOfSettings(settingNames),
  opsFormat,
);

/** Several groups need the placement format: older releases put every group on every node. */
export function formatOfGroups(groupCount: number): number {
  return groupCount === 1 ? 1 : PLACES_FORMAT;
}

/** Returns the oldest format that can represent these nodes' zones and cordons. */
export function formatOfNodes(nodes: readonly Place[]): number {
  return nodes.some(({ cordoned, zone }) => cordoned || zone !== '') ? PLACES_FORMAT : 1;
}

/**
 * Returns the oldest format that supports the command. Entries use the oldest possible format, so
 * that nodes on an older release keep applying the log until a new feature is used. `formatOf` does
 * the same for ops.
 */
export function formatVersionOf(command: EntryCommand | undefined): number {
  if (command?.kind === 'barNode') return 2;
  if (command?.kind === 'addNode') return formatOfNodes([{ ...command, cordoned: false }]);
  if (command?.kind === 'updateNode') {
    const { cordoned, zone } = command;
    return cordoned === undefined && zone === undefined ? 1 : PLACES_FORMAT;
  }
  if (command?.kind === 'placeReplica' || command?.kind === 'dropReplica') return PLACES_FORMAT;
  if (command?.kind === 'splitGroup' && command.isAutomatic) return AUTO_SPLIT_FORMAT;
  if (command !== undefined && splitCommands.has(command.kind)) return SLOTS_FORMAT;
  if (command?.kind !== 'changeSettings') return 1;
  const { changes } = command;
  return formatOfSettings(changeableSettings.filter((name) => changes[name] !== undefined));
}

const splitCommands: ReadonlySet<EntryCommand['kind']> = new Set([
  'splitGroup',
  'endSplit',
  'moveSlots',
  'moveKeys',
]);

/** Upper bound on an entry's fixed overhead: framing, the header's scalar fields and the digest. */
const BASE_BYTES_MAX = 96;
/** Upper bound on a batch's fixed overhead: framing and its envelope's scalar fields. */
const ENVELOPE_BASE_BYTES_MAX = 64;
const VERDICT_BYTES_MAX = 10;
const STRING_FRAMING_BYTES_MAX = 6;

/** Returns an upper bound on the bytes that a batch's envelope and framing add to an entry. */
export function envelopeBytesMax(principal: string, verdictCount: number): number {
  return ENVELOPE_BASE_BYTES_MAX + utf8Bytes(principal) + VERDICT_BYTES_MAX * verdictCount;
}

/** Returns an upper bound on the bytes that one recency hint adds to an entry. */
export function recencyHintBytesMax({ keyStart, keyEnd }: KeySpan): number {
  return STRING_FRAMING_BYTES_MAX + keyEnd - keyStart;
}

/**
 * Returns an upper bound on the encoded size. The leader uses it to decide when an entry is full.
 */
export function entryBytesMax(payload: EntryPayload): number {
  const { header, batches } = payload;
  let bytes = BASE_BYTES_MAX;
  if (header.command !== undefined) bytes += commandBytesMax(header.command);
  for (const { principal, verdicts } of header.envelopes) {
    bytes += envelopeBytesMax(principal, verdicts.length);
  }
  for (const key of header.recencyHints) bytes += recencyHintBytesMax(key);
  for (const batch of batches) bytes += batch.length;
  return bytes;
}

/** Copies each batch once. A small entry gets its own buffer, since the log retains it for long. */
export function encodeEntry(payload: EntryPayload): Uint8Array {
  checkEntry(payload);
  const writer = new WireWriter(entryBytesMax(payload));
  const { header } = payload;
  writer.begin(1, header.envelopes.length > 1 || header.recencyHints.length > 0 ? 128 : 0);
  writer.uint(1, header.formatVersion);
  writer.uint(2, header.clusterTimeMs);
  writer.bool(3, header.restartLeases);
  for (const envelope of header.envelopes) writeEnvelope(writer, 4, envelope);
  for (const key of header.recencyHints) writer.keyAlways(5, key);
  if (header.digest !== undefined) writeStateDigest(writer, 6, header.digest);
  if (header.command !== undefined) writeCommand(writer, header.command);
  writer.end();
  for (const batch of payload.batches) writer.bytesAlways(2, batch);
  return ownedBytes(writer.finish());
}

/** Batches and hints are views into `data`. Throws a CodecError if the entry is malformed. */
export function decodeEntry(data: Uint8Array): EntryPayload {
  const reader = new WireReader(data);
  const batches: Uint8Array[] = [];
  let header: EntryHeader | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a && header === undefined) header = readHeader(reader);
    else if (tag === 0x12) batches.push(reader.view());
    else throw new CodecError(`entry: tag ${tag} is unknown or repeated`);
  }
  if (header === undefined) throw new CodecError('entry: no header');
  const payload = { header, batches };
  checkEntry(payload);
  return payload;
}

function readHeader(reader: WireReader): EntryHeader {
  const envelopes: BatchEnvelope[] = [];
  const recencyHints: KeySpan[] = [];
  let formatVersion = 0;
  let clusterTimeMs = 0;
  let restartLeases = false;
  let digest: EntryHeader['digest'];
  let command: EntryCommand | undefined;
  let seen = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag !== 0x22 && tag !== 0x2a) seen = seenOnce(seen, tag);
    if (tag === 0x08) formatVersion = readFormatVersion(reader);
    else if (tag === 0x10) clusterTimeMs = reader.uint();
    else if (tag === 0x18) restartLeases = reader.bool();
    else if (tag === 0x22) envelopes.push(readEnvelope(reader));
    else if (tag === 0x2a) recencyHints.push(reader.key());
    else if (tag === 0x32) digest = readStateDigest(reader);
    else if (command === undefined) command = readCommand(reader, tag);
    else throw new CodecError('entry: more than one command');
  }
  reader.leave(outer);
  return { formatVersion, clusterTimeMs, restartLeases, envelopes, recencyHints, digest, command };
}

/**
 * The version is checked first, because this release might misread the fields of a newer format.
 */
function readFormatVersion(reader: WireReader): number {
  const version = reader.uint32();
  if (version > FORMAT_VERSION) {
    throw new CodecError(`entry: format ${version} is newer than ${FORMAT_VERSION}`);
  }
  return version;
}

/** Checks the consistency rules between an entry's parts, on both encode and decode. */
function checkEntry({ header, batches }: EntryPayload): void {
  const { envelopes, recencyHints, command, formatVersion } = header;
  check(formatVersion >= 1 && formatVersion <= FORMAT_VERSION, 'a known format version');
  check(formatVersion >= formatVersionOf(command), 'a format that supports the command');
  check(envelopes.length === batches.length, 'one envelope per batch');
  check(command === undefined || batches.length === 0, 'no batches with a command');
  check(recencyHints.length <= RECENCY_HINTS_MAX, `at most ${RECENCY_HINTS_MAX} recency hints`);
  let ops = 0;
  for (const { opCount, verdicts } of envelopes) {
    ops += opCount;
    let previous = -1;
    for (const { index } of verdicts) {
      check(index > previous && index < opCount, 'ascending verdicts within the batch');
      previous = index;
    }
  }
  check(ops <= ENTRY_OPS_MAX, `at most ${ENTRY_OPS_MAX} ops`);
}

function check(holds: boolean, rule: string): void {
  if (!holds) throw new CodecError(`invalid log entry: expected ${rule}`);
}

/**
 * Codec of a normal Raft log entry: the leader's header followed by each batch's unmodified bytes.
 * The header is hand-written, because it keeps the recently read keys as offsets into the entry.
 *
 * Decoding is strict, because every replica and every later replay must read exactly what the
 * leader wrote. An unknown field means a newer format, which this release must not apply. See
 * docs/internals/formats.md#format-versions.
 */

import {
  allocate,
  BASE_FORMAT,
  type BatchEnvelope,
  CodecError,
  type ControlOp,
  createReader,
  createWriter,
  ENTRY_OPS_MAX,
  type EntryHeader,
  type EntryPart,
  type EntryPayload,
  EXTENDED_KEY_MARK,
  FORMAT_VERSION,
  fieldBytes,
  formatVersionOf,
  isStoredKey,
  type KeySpan,
  ownedBytes,
  RECENCY_HINTS_MAX,
  type SeenKey,
  type SpanStep,
  seenOnce,
  utf8Bytes,
  type WireReader,
  type WireWriter,
  writeHead,
} from '@cashe/codec';
import { encodeControl, readControl } from './control-ops.js';
import {
  readBatchEnvelope,
  readEntryPart,
  readRoundPremises,
  readStateDigest,
  writeBatchEnvelope,
  writeEntryPart,
  writeRoundPremises,
  writeStateDigest,
} from './gen/stored.js';
import { readSpanStep, spanStepBytesMax, writeSpanStep } from './span-step.js';

/** Upper bound on an entry's fixed overhead: framing, the header's scalar fields and the digest. */
const BASE_BYTES_MAX = 112;
/** Upper bound on a batch's fixed overhead: framing and its envelope's scalar fields. */
const ENVELOPE_BASE_BYTES_MAX = 64;
const SPAN_FIELD = 40;
const SPAN_TAG: number = 8 * SPAN_FIELD + 2;
/** Framing and two numbers, of a round's premises or of one key in them. */
const PREMISE_BYTES_MAX = 26;
const REJECTION_BYTES_MAX = 10;
const PART_FRAMING_BYTES_MAX = 32;
const STRING_FRAMING_BYTES_MAX = 6;

/** Returns an upper bound on the bytes that a batch's envelope and framing add to an entry. */
export function envelopeBytesMax(principal: string, rejectionCount: number): number {
  return ENVELOPE_BASE_BYTES_MAX + utf8Bytes(principal) + REJECTION_BYTES_MAX * rejectionCount;
}

/** Returns an upper bound on the bytes that listing one recently read key adds to an entry. */
export function recencyHintBytesMax({ keyStart, keyEnd }: KeySpan): number {
  return STRING_FRAMING_BYTES_MAX + keyEnd - keyStart;
}

/** Returns an upper bound on the bytes that the key adds to a round's premises. */
export function seenKeyBytesMax({ key }: SeenKey): number {
  return PREMISE_BYTES_MAX + key.length;
}

function isExtended({ bytes, keyStart, keyEnd }: KeySpan): boolean {
  return keyEnd > keyStart && bytes[keyStart] === EXTENDED_KEY_MARK;
}

function readStoredHint(reader: WireReader): KeySpan {
  const key = { bytes: reader.bytes, keyStart: reader.start(), keyEnd: reader.pos };
  if (isStoredKey(key.bytes, key.keyStart, key.keyEnd)) return key;
  throw new CodecError('entry: the list of recently read keys has a malformed key');
}

/** Returns an upper bound on the encoded size, excluding any control op. */
function bytesWithoutControl(payload: EntryPayload): number {
  const { header, batches } = payload;
  let bytes = BASE_BYTES_MAX;
  for (const { principal, rejections } of header.envelopes) {
    bytes += envelopeBytesMax(principal, rejections.length);
  }
  for (const key of header.recencyHints) bytes += recencyHintBytesMax(key);
  if (header.premises !== undefined) {
    bytes += PREMISE_BYTES_MAX;
    for (const key of header.premises.keys) bytes += seenKeyBytesMax(key);
  }
  for (const batch of batches) bytes += batch.length;
  if (header.span !== undefined) bytes += spanStepBytesMax(header.span);
  if (payload.part !== undefined) bytes += PART_FRAMING_BYTES_MAX + payload.part.bytes.length;
  return bytes;
}

/** Returns an upper bound on the encoded size. */
export function entryBytesMax(payload: EntryPayload): number {
  const { control } = payload.header;
  return bytesWithoutControl(payload) + (control === undefined ? 0 : encodeControl(control).length);
}

/**
 * Encodes an entry, copying each batch once. A small entry is then copied out of the shared buffer
 * pool, which it would otherwise pin while it is in the log.
 */
export function encodeEntry(payload: EntryPayload): Uint8Array {
  checkEntry(payload);
  const writer = writerWithHeader(payload.header, bytesWithoutControl(payload));
  for (const batch of payload.batches) writer.bytesAlways(2, batch);
  if (payload.part !== undefined) {
    // The part's bytes end the entry.
    writer.begin(3, payload.part.bytes.length);
    writeEntryPart(writer, payload.part);
    writer.end();
  }
  return ownedBytes(writer.finish());
}

/** Like `encodeEntry`, for batches of these sizes, which the caller must then write in place. */
export function layOutEntry(
  header: EntryHeader,
  batchSizes: readonly number[],
): { readonly data: Uint8Array; readonly batches: Uint8Array[] } {
  const head = writerWithHeader(header, bytesWithoutControl({ header, batches: [] })).finish();
  let size = head.length;
  for (const batchSize of batchSizes) size += fieldBytes(batchSize);
  const data = ownedBytes(allocate(size));
  data.set(head);
  let pos = head.length;
  const batches = batchSizes.map((batchSize) => {
    pos = writeHead(2, batchSize, data, pos) + batchSize;
    return data.subarray(pos - batchSize, pos);
  });
  checkEntry({ header, batches });
  return { data, batches };
}

/** The bytes of `encodeEntry` in pieces, among which are the batches themselves and no copies. */
export function entryPieces({ header, batches }: Omit<EntryPayload, 'part'>): Uint8Array[] {
  checkEntry({ header, batches });
  const framed = batches.flatMap((batch) => {
    const head = allocate(fieldBytes(batch.length) - batch.length);
    writeHead(2, batch.length, head, 0);
    return [head, batch];
  });
  return [writerWithHeader(header, BASE_BYTES_MAX).finish(), ...framed];
}

function writerWithHeader(header: EntryHeader, bytesHint: number): WireWriter {
  const control = header.control && encodeControl(header.control);
  const writer = createWriter(bytesHint + (control?.length ?? 0));
  writer.begin(1, header.envelopes.length > 1 || header.recencyHints.length > 0 ? 128 : 0);
  writer.uint(1, header.formatVersion);
  writer.uint(2, header.clusterTimeMs);
  writer.bool(3, header.restartLeases);
  for (const envelope of header.envelopes) {
    writer.begin(4);
    writeBatchEnvelope(writer, envelope);
    writer.end();
  }
  const hintsField = header.recencyHints.some(isExtended) ? 25 : 5;
  for (const key of header.recencyHints) writer.keyAlways(hintsField, key);
  if (header.digest !== undefined) {
    writer.begin(6);
    writeStateDigest(writer, header.digest);
    writer.end();
  }
  if (control !== undefined) writer.raw(control);
  writer.uint(24, header.evaluatedAfter ?? 0);
  if (header.span !== undefined) writeSpanStep(writer, SPAN_FIELD, header.span);
  if (header.premises !== undefined) {
    writer.begin(29);
    writeRoundPremises(writer, header.premises);
    writer.end();
  }
  writer.end();
  return writer;
}

/** Batches and hints are views into `data`. Throws a CodecError if the entry is malformed. */
export function decodeEntry(data: Uint8Array): EntryPayload {
  const reader = createReader(data);
  const batches: Uint8Array[] = [];
  let header: EntryHeader | undefined;
  let part: EntryPart | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a && header === undefined) header = readHeader(reader);
    else if (tag === 0x12) batches.push(reader.view());
    else if (tag === 0x1a && part === undefined) part = readEntryPart(reader);
    else throw new CodecError(`entry: tag ${tag} is unknown or repeated`);
  }
  if (header === undefined) throw new CodecError('entry: no header');
  const payload = part === undefined ? { header, batches } : { header, batches, part };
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
  let control: ControlOp | undefined;
  let evaluatedAfter = 0;
  let span: SpanStep | undefined;
  let premises: EntryHeader['premises'];
  let seen = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === SPAN_TAG && span === undefined) {
      span = readSpanStep(reader);
      continue;
    }
    if (tag !== 0x22 && tag !== 0x2a && tag !== 0xca) seen = seenOnce(seen, tag);
    if (tag === 0x08) formatVersion = readFormatVersion(reader);
    else if (tag === 0x10) clusterTimeMs = reader.uint();
    else if (tag === 0x18) restartLeases = reader.bool();
    else if (tag === 0x22) envelopes.push(readBatchEnvelope(reader));
    else if (tag === 0x2a) recencyHints.push(reader.key());
    else if (tag === 0xca) recencyHints.push(readStoredHint(reader));
    else if (tag === 0x32) digest = readStateDigest(reader);
    else if (tag === 0xc0) evaluatedAfter = reader.uint();
    else if (tag === 0xea) premises = readRoundPremises(reader);
    else if (control === undefined) control = readControl(reader, tag);
    else throw new CodecError('entry: more than one control op');
  }
  reader.leave(outer);
  const header = {
    formatVersion,
    clusterTimeMs,
    restartLeases,
    envelopes,
    recencyHints,
    digest,
    control,
  };
  const round = evaluatedAfter === 0 ? header : { ...header, evaluatedAfter };
  const whole = premises === undefined ? round : { ...round, premises };
  return span === undefined ? whole : { ...whole, span };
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
function checkEntry({ header, batches, part }: EntryPayload): void {
  const { envelopes, recencyHints, control, formatVersion } = header;
  check(formatVersion >= 1 && formatVersion <= FORMAT_VERSION, 'a known format version');
  // Stored entries may declare less than BASE_FORMAT.
  const supported = Math.max(formatVersion, BASE_FORMAT);
  check(supported >= formatVersionOf(control), 'a format that supports the control op');
  if (header.evaluatedAfter !== undefined) {
    check(
      control === undefined && !header.restartLeases,
      'no control op or TTL reset together with Redis commands',
    );
  }
  if (header.span !== undefined) {
    const isAlone = control === undefined && batches.length === 0 && part === undefined;
    const fits = header.evaluatedAfter === undefined ? isAlone : header.span.kind === 'decision';
    check(fits, 'a step of two-phase commit to stand alone, or to decide in a round');
  }
  if (header.premises !== undefined) {
    check(header.evaluatedAfter !== undefined, 'premises only in a round');
  }
  if (part !== undefined) {
    check(control === undefined && batches.length === 0, 'no control op or batches with a part');
    const { offset, totalBytes, bytes } = part;
    check(bytes.length > 0 && offset + bytes.length <= totalBytes, 'a part within its entry');
  }
  check(envelopes.length === batches.length, 'one envelope per batch');
  check(control === undefined || batches.length === 0, 'no batches with a control op');
  check(recencyHints.length <= RECENCY_HINTS_MAX, `at most ${RECENCY_HINTS_MAX} recency hints`);
  let ops = 0;
  for (const { opCount, rejections } of envelopes) {
    ops += opCount;
    let previous = -1;
    for (const { index } of rejections) {
      check(
        index > previous && index < opCount,
        'the indexes of rejected ops to ascend and be within the batch',
      );
      previous = index;
    }
  }
  check(ops <= ENTRY_OPS_MAX, `at most ${ENTRY_OPS_MAX} ops`);
}

function check(holds: boolean, rule: string): void {
  if (!holds) throw new CodecError(`invalid log entry: expected ${rule}`);
}

/**
 * Decoders for the unary KV requests. They reject a key that is not valid UTF-8. The generated
 * decoders replace the invalid bytes instead, which would read or write a different key. Unknown
 * fields are skipped, as everywhere in the public API.
 */
import {
  CodecError,
  Consistency,
  createReader,
  DecodedOp,
  decodeTransaction,
  type IncrementInput,
  opFor,
  readStep,
  type Transaction,
  type WireReader,
} from '@cashe/codec';
import type {
  ClearRequest,
  DeleteManyRequest,
  DeleteRequest,
  GetManyRequest,
  GetRequest,
  HasRequest,
  IncrementRequest,
  InvalidateTagRequest,
  ScanRange,
  ScanRequest,
  SetManyRequest,
  SetRequest,
  Tags,
} from '@cashe/proto';

const lengthDelimited = 2;
const field1Bytes = tagOf(1, lengthDelimited);
const field2Bytes = tagOf(2, lengthDelimited);
const field2Varint = tagOf(2, 0);
const field3Bytes = tagOf(3, lengthDelimited);
const field3Varint = tagOf(3, 0);
const field4Varint = tagOf(4, 0);
const field5Varint = tagOf(5, 0);
const field6Varint = tagOf(6, 0);
const field7Varint = tagOf(7, 0);
const field8Varint = tagOf(8, 0);
const field9Varint = tagOf(9, 0);
const field10Varint = tagOf(10, 0);
const field11Varint = tagOf(11, 0);
const field12Bytes = tagOf(12, lengthDelimited);

function tagOf(field: number, wireType: number): number {
  return field * 8 + wireType;
}

/** Get and Has have the same fields. */
export function decodeRead(bytes: Uint8Array): GetRequest & HasRequest {
  let key = '';
  let consistency: Consistency = Consistency.UNSPECIFIED;
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) key = reader.string();
    else if (tag === field2Varint) consistency = readConsistency(reader);
    else reader.skip(tag);
  });
  return { key, consistency };
}

export function decodeReadMany(bytes: Uint8Array): GetManyRequest {
  const keys: string[] = [];
  let consistency: Consistency = Consistency.UNSPECIFIED;
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) keys.push(reader.string());
    else if (tag === field2Varint) consistency = readConsistency(reader);
    else reader.skip(tag);
  });
  return { keys, consistency };
}

export function decodeDelete(bytes: Uint8Array): DeleteRequest {
  return readDelete(createReader(bytes));
}

export function decodeDeleteMany(bytes: Uint8Array): DeleteManyRequest {
  const keys: string[] = [];
  const entries: DeleteRequest[] = [];
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) keys.push(reader.string());
    else if (tag === field2Bytes) entries.push(readInside(reader, readDelete));
    else reader.skip(tag);
  });
  return { keys, entries };
}

function readDelete(reader: WireReader): DeleteRequest {
  let key = '';
  let ifRevision: number | undefined;
  let returnPrevious = false;
  let clearing = false;
  readFields(reader, (tag) => {
    if (tag === field1Bytes) key = reader.string();
    else if (tag === field8Varint) ifRevision = reader.uint();
    else if (tag === field9Varint) returnPrevious = reader.bool();
    else if (tag === field10Varint) clearing = reader.bool();
    else reader.skip(tag);
  });
  return { key, ifRevision, returnPrevious, clearing };
}

export function decodeClear(bytes: Uint8Array): ClearRequest {
  let prefix = '';
  let all = false;
  let next = new Uint8Array(0);
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) prefix = reader.string();
    else if (tag === field2Varint) all = reader.bool();
    else if (tag === field3Bytes) next = reader.view() as Uint8Array<ArrayBuffer>;
    else reader.skip(tag);
  });
  return { prefix, all, next };
}

export function decodeScan(bytes: Uint8Array): ScanRequest {
  let prefix = '';
  let range: ScanRange | undefined;
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) prefix = reader.string();
    else if (tag === field2Bytes) range = readInside(reader, readRange);
    else reader.skip(tag);
  });
  return { prefix, range };
}

function readRange(reader: WireReader): ScanRange {
  const range = { start: '', end: '', delimiter: '', keysOnly: false, limit: 0 };
  let collections: boolean | undefined;
  readFields(reader, (tag) => {
    if (tag === field1Bytes) range.start = reader.string();
    else if (tag === field2Bytes) range.end = reader.string();
    else if (tag === field3Bytes) range.delimiter = reader.string();
    else if (tag === field4Varint) range.keysOnly = reader.bool();
    else if (tag === field5Varint) range.limit = reader.uint32();
    else if (tag === field6Varint) collections = reader.bool();
    else reader.skip(tag);
  });
  return { ...range, collections };
}

export function decodeSet(bytes: Uint8Array): SetRequest {
  return readSet(createReader(bytes));
}

/**
 * IncrementRequest with exact 64-bit arguments (`step`). The generated type uses JavaScript
 * numbers, which lose precision above 2^53.
 */
interface ExactIncrement extends Omit<IncrementRequest, 'step'> {
  readonly step: IncrementInput;
}

/** IncrementRequest shares SetRequest's field numbers, with `step` in the place of `value`. */
export function decodeIncrement(bytes: Uint8Array): ExactIncrement {
  const { key, value, ttlMs, noTtl } = decodeSet(bytes);
  return { key, step: readStep(value), ttlMs, noTtl };
}

export function decodeSetMany(bytes: Uint8Array): SetManyRequest {
  const entries: SetRequest[] = [];
  readFields(createReader(bytes), (tag, reader) => {
    if (tag === field1Bytes) entries.push(readInside(reader, readSet));
    else reader.skip(tag);
  });
  return { entries };
}

function readInside<T>(reader: WireReader, read: (reader: WireReader) => T): T {
  const outer = reader.enter();
  const message = read(reader);
  reader.leave(outer);
  return message;
}

function readSet(reader: WireReader): SetRequest {
  let key = '';
  let value = new Uint8Array(0);
  let ttlMs: number | undefined;
  let keepTtl = false;
  let noTtl = false;
  let ifAbsent = false;
  let ifPresent = false;
  let ifRevision: number | undefined;
  let returnPrevious = false;
  let lock = false;
  let tags: Tags | undefined;
  readFields(reader, (tag) => {
    if (tag === field1Bytes) key = reader.string();
    else if (tag === field2Bytes) value = reader.view() as Uint8Array<ArrayBuffer>;
    else if (tag === field3Varint) ttlMs = reader.uint();
    else if (tag === field4Varint) keepTtl = reader.bool();
    else if (tag === field5Varint) noTtl = reader.bool();
    else if (tag === field6Varint) ifAbsent = reader.bool();
    else if (tag === field7Varint) ifPresent = reader.bool();
    else if (tag === field8Varint) ifRevision = reader.uint();
    else if (tag === field9Varint) returnPrevious = reader.bool();
    else if (tag === field11Varint) lock = reader.bool();
    else if (tag === field12Bytes) tags = readInside(reader, readTags);
    else reader.skip(tag);
  });
  const condition = { ifAbsent, ifPresent, ifRevision };
  return { key, value, ttlMs, keepTtl, noTtl, ...condition, returnPrevious, lock, tags };
}

function readTags(reader: WireReader): Tags {
  const names: string[] = [];
  readFields(reader, (tag) => {
    if (tag === field1Bytes) names.push(reader.string());
    else reader.skip(tag);
  });
  return { names };
}

export function decodeInvalidateTag(bytes: Uint8Array): InvalidateTagRequest {
  let tag = '';
  readFields(createReader(bytes), (field, reader) => {
    if (field === field1Bytes) tag = reader.string();
    else reader.skip(field);
  });
  return { tag };
}

/**
 * Unlike the other decoders here, this one rejects unknown fields, because it uses the op codec.
 */
export function decodeTransactionRequest(bytes: Uint8Array): Transaction {
  return decodeTransaction(DecodedOp.of(opFor.transaction('', bytes)));
}

function readFields(reader: WireReader, read: (tag: number, reader: WireReader) => void): void {
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) read(tag, reader);
}

function readConsistency(reader: WireReader): Consistency {
  const value = reader.uint();
  if (value === Consistency.UNSPECIFIED || value === Consistency.LINEARIZABLE) return value;
  if (value === Consistency.STALE) return value;
  throw new CodecError(`consistency ${value} is unknown; 0 to 2 are allowed`);
}

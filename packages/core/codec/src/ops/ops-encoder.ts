import { writeBinary } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { BATCH_BYTES_TARGET, LARGE_VALUE_BYTES_MIN, TAG_BYTES } from '../limits.js';
import { allocate } from '../wire/memory.js';
import { isWellFormed, utf8Bytes, writeAscii, writeUtf8 } from '../wire/utf8.js';
import { varintBytes, writeVarint } from '../wire/varint.js';
import { KEY_TAG, type Op, type OpField, opFields, opRule } from './ops.js';

const CAPACITY_BYTES_MIN = 4096;
/** `reset` releases a buffer that has grown beyond this size. */
const CAPACITY_BYTES_KEPT = 256 * 1024;

type Flag = Exclude<
  OpField,
  'value' | 'tags' | 'ttlMs' | 'ifRevision' | 'idempotency' | 'loadToken' | 'cacheRead'
>;

const onlyValue: readonly OpField[] = ['value'];
const none: readonly OpField[] = [];

/** Whether the op sets any field except key and value. Most do not and skip the per-field loop. */
function hasOptions(op: Op): boolean {
  if (op.ttlMs !== 0 || op.ifRevision !== 0 || op.tags.length > 0 || op.lock) return true;
  if ((op.idempotency ?? op.loadToken ?? op.cacheRead) !== undefined) return true;
  return op.keepTtl || op.noTtl || op.ifAbsent || op.ifPresent || op.returnPrevious || op.clearing;
}

/** Returns the encoded size of the op's inner message (SetRequest, DeleteRequest or OpKey). */
function requestBytes(op: Op, takes: readonly OpField[], keyBytes: number): number {
  let size = keyBytes === 0 ? 0 : 1 + varintBytes(keyBytes) + keyBytes;
  for (let at = 0; at < takes.length; at++) size += fieldBytes(op, takes[at]!);
  return size;
}

function fieldBytes(op: Op, field: OpField): number {
  switch (field) {
    case 'value': {
      const { length } = op.value;
      return length === 0 ? 0 : 1 + varintBytes(length) + length;
    }
    case 'idempotency': {
      const length = op.idempotency?.length ?? 0;
      return length === 0 ? 0 : 1 + varintBytes(length) + length;
    }
    case 'loadToken':
    case 'cacheRead': {
      const length = (field === 'loadToken' ? op.loadToken : op.cacheRead)?.length;
      return length === undefined ? 0 : 1 + varintBytes(length) + length;
    }
    case 'tags': {
      const bytes = op.tags.length === 0 ? 0 : tagsBytes(op.tags);
      return bytes === 0 ? 0 : 1 + varintBytes(bytes) + bytes;
    }
    case 'ttlMs':
    case 'ifRevision': {
      const number = field === 'ttlMs' ? op.ttlMs : op.ifRevision;
      return number === 0 ? 0 : 1 + varintBytes(number);
    }
    default:
      return hasFlag(op, field) ? 2 : 0;
  }
}

/** Equivalent to `op[field]`, which is ten times slower in V8 when the field name varies. */
function hasFlag(op: Op, field: Flag): boolean {
  switch (field) {
    case 'keepTtl':
      return op.keepTtl;
    case 'noTtl':
      return op.noTtl;
    case 'ifAbsent':
      return op.ifAbsent;
    case 'ifPresent':
      return op.ifPresent;
    case 'returnPrevious':
      return op.returnPrevious;
    case 'clearing':
      return op.clearing;
    case 'lock':
      return op.lock;
  }
}

/** Returns the encoded size of the message that lists the tags. */
function tagsBytes(tags: readonly string[]): number {
  return tags.reduce((bytes, tag) => {
    const length = utf8Bytes(tag);
    return bytes + 1 + varintBytes(length) + length;
  }, 0);
}

/** Returns the op's encoded size in a batch, including its length prefix. */
export function encodedOpBytes(op: Op): number {
  const { tag, takes } = opRule(op.kind);
  const request = requestBytes(op, takes, utf8Bytes(op.key));
  const size = varintBytes(tag) + varintBytes(request) + request;
  return varintBytes(size) + size;
}

/**
 * Encodes one batch: length-delimited ops, followed for writes by a random nonce (the `tag`). The
 * caller validates ops first (key, size limits, integer TTL). The encoder can be reset and
 * reused.
 */
export class OpsEncoder {
  readonly #bytesMax: number;
  #bytes: Uint8Array = allocate(CAPACITY_BYTES_MIN);
  #pos = 0;
  #count = 0;
  /** The large values, which only `finish` copies, and their positions in the buffer. */
  #large: { readonly pos: number; readonly value: Uint8Array }[] = [];
  #largeBytes = 0;

  /** `bytesMax` is the cluster's `batchBytesMax`. */
  constructor(bytesMax: number = BATCH_BYTES_TARGET) {
    this.#bytesMax = bytesMax;
  }

  /** Encoded size of the ops so far, without the 8-byte nonce. */
  get byteLength(): number {
    return this.#pos + this.#largeBytes;
  }

  get count(): number {
    return this.#count;
  }

  /**
   * Adds an op, whose value must not change until `finish`. Returns false and adds nothing if the
   * batch would exceed its size limit.
   */
  add(op: Op): boolean {
    const { key } = op;
    // Nearly every key is ASCII, so assume one byte per character and retry if that is wrong.
    const added = this.#tryAdd(op, key.length);
    if (added !== undefined) return added;
    if (!isWellFormed(key)) throw new CodecError('cannot encode a key with a lone surrogate');
    return this.#tryAdd(op, utf8Bytes(key)) === true;
  }

  /** Returns undefined and adds nothing if `keyBytes` turns out not to be the key's size. */
  #tryAdd(op: Op, keyBytes: number): boolean | undefined {
    const { key } = op;
    const rule = opRule(op.kind);
    const takes = hasOptions(op) ? rule.takes : rule.takes[0] === 'value' ? onlyValue : none;
    const request = requestBytes(op, takes, keyBytes);
    const size = varintBytes(rule.tag) + varintBytes(request) + request;
    const end = this.#pos + varintBytes(size) + size;
    if (end + this.#largeBytes > this.#bytesMax - TAG_BYTES) return false;
    const isLarge = op.value.length >= LARGE_VALUE_BYTES_MIN && takes[0] === 'value';
    const needed = isLarge ? end - op.value.length : end;
    if (needed > this.#bytes.length) this.#grow(needed);
    const bytes = this.#bytes;
    let pos = writeVarint(size, bytes, this.#pos);
    pos = writeVarint(rule.tag, bytes, pos);
    pos = writeVarint(request, bytes, pos);
    if (keyBytes > 0) {
      bytes[pos++] = KEY_TAG;
      pos = writeVarint(keyBytes, bytes, pos);
      const isAscii = keyBytes === key.length;
      pos = isAscii ? writeAscii(key, bytes, pos) : writeUtf8(key, bytes, pos);
      if (pos < 0) return undefined;
    }
    if (isLarge) {
      bytes[pos++] = opFields.value.tag;
      pos = writeVarint(op.value.length, bytes, pos);
      this.#large.push({ pos, value: op.value });
      this.#largeBytes += op.value.length;
    }
    for (let at = isLarge ? 1 : 0; at < takes.length; at++)
      pos = writeField(op, takes[at]!, bytes, pos);
    this.#pos = pos;
    this.#count++;
    return true;
  }

  /** Returns the batch, with the nonce appended if given. Call `reset` before the next batch. */
  finish(tag: Uint8Array | undefined): Uint8Array {
    if (tag !== undefined && tag.length !== TAG_BYTES) {
      throw new CodecError(`a batch nonce must have ${TAG_BYTES} bytes, not ${tag.length}`);
    }
    const result = allocate(this.byteLength + (tag === undefined ? 0 : TAG_BYTES));
    let start = 0;
    let inserted = 0;
    for (const { pos, value } of this.#large) {
      result.set(this.#bytes.subarray(start, pos), start + inserted);
      result.set(value, pos + inserted);
      inserted += value.length;
      start = pos;
    }
    result.set(this.#bytes.subarray(start, this.#pos), start + inserted);
    if (tag !== undefined) result.set(tag, this.byteLength);
    return result;
  }

  reset(): void {
    this.#pos = 0;
    this.#count = 0;
    if (this.#largeBytes > 0) this.#large = [];
    this.#largeBytes = 0;
    if (this.#bytes.length > CAPACITY_BYTES_KEPT) this.#bytes = allocate(CAPACITY_BYTES_MIN);
  }

  #grow(needed: number): void {
    const doubled = Math.min(2 * this.#bytes.length, this.#bytesMax);
    const grown = allocate(Math.max(needed, doubled));
    grown.set(this.#bytes.subarray(0, this.#pos));
    this.#bytes = grown;
  }
}

function writeField(op: Op, field: OpField, bytes: Uint8Array, start: number): number {
  let pos = start;
  switch (field) {
    case 'value': {
      const { value } = op;
      if (value.length === 0) return pos;
      bytes[pos++] = opFields.value.tag;
      pos = writeVarint(value.length, bytes, pos);
      bytes.set(value, pos);
      return pos + value.length;
    }
    case 'idempotency':
      if (!op.idempotency) return pos;
      bytes[pos++] = opFields.idempotency.tag;
      return writeBinary(op.idempotency, bytes, writeVarint(op.idempotency.length, bytes, pos));
    case 'loadToken':
      if (op.loadToken === undefined) return pos;
      bytes[pos++] = opFields.loadToken.tag;
      return writeBinary(op.loadToken, bytes, writeVarint(op.loadToken.length, bytes, pos));
    case 'cacheRead':
      if (op.cacheRead === undefined) return pos;
      bytes[pos++] = opFields.cacheRead.tag;
      pos = writeVarint(op.cacheRead.length, bytes, pos);
      bytes.set(op.cacheRead, pos);
      return pos + op.cacheRead.length;
    case 'tags':
      if (op.tags.length === 0) return pos;
      bytes[pos++] = opFields.tags.tag;
      pos = writeVarint(tagsBytes(op.tags), bytes, pos);
      for (const tag of op.tags) {
        bytes[pos++] = KEY_TAG;
        pos = writeVarint(utf8Bytes(tag), bytes, pos);
        pos = writeUtf8(tag, bytes, pos);
      }
      return pos;
    case 'ttlMs':
    case 'ifRevision': {
      const number = field === 'ttlMs' ? op.ttlMs : op.ifRevision;
      if (number === 0) return pos;
      bytes[pos++] = opFields[field].tag;
      return writeVarint(number, bytes, pos);
    }
    default:
      if (!hasFlag(op, field)) return pos;
      bytes[pos++] = opFields[field].tag;
      bytes[pos++] = 1;
      return pos;
  }
}

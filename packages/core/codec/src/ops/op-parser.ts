/**
 * The strict parser of a single op. There is only this one, so an op that the leader accepts
 * decodes identically on every replica, and an op that it rejects is never decoded again.
 *
 * Existing logs are replayed with this parser too, so do not add a rule here that an already logged
 * op might violate. Rules for new ops only, such as the value size limit, belong in `decodeOps`.
 */
import { Code } from '../code.js';
import { binaryOf } from '../commands/binary.js';
import { CodecError } from '../errors.js';
import { INTEGER_MAX, KEY_BYTES_MAX, TAGS_MAX } from '../limits.js';
import { BASE_FORMAT } from '../log/feature-formats.js';
import { isUtf8, textAt } from '../wire/utf8.js';
import { type Cursor, readLength, readVarint } from '../wire/varint.js';
import { DecodedOp } from './decoded-op.js';
import { decodeIdempotencyToken } from './idempotency.js';
import { type OpRejection, tagsError } from './key.js';
import {
  conflictIn,
  formatOf,
  KEY_TAG,
  type OpField,
  type OpKind,
  opFields,
  opKinds,
  opRule,
} from './ops.js';
import { formatOfConditions, type Transaction, transactionError } from './transaction.js';
import { readTransaction } from './transaction-reader.js';

/** The protobuf tag byte that precedes each name in a key's list of invalidation tags. */
const TAG_NAME = 0x0a;
const MALFORMED_TOKEN = 'malformed idempotency token';

/** The fields that an op kind accepts, as bit sets indexed by field number. */
interface Layout {
  readonly kind: OpKind;
  readonly fields: number;
}

/** Indexed by protobuf tag byte; undefined for op kinds unknown to this release. */
const layouts: readonly (Layout | undefined)[] = byTag(
  opKinds.filter((kind) => kind !== 'query'),
  (kind) => [opRule(kind).tag, layoutOf(kind)],
);
/** `query` and `execute` ops share one protobuf tag. In a read batch it means `query`. */
const queryLayout = layoutOf('query');

function layoutOf(kind: OpKind): Layout {
  return { kind, fields: bitsOf(opRule(kind).takes) | bitOf(KEY_TAG) };
}

const fieldNames: readonly (OpField | undefined)[] = byTag(
  Object.keys(opFields) as OpField[],
  (field) => [opFields[field].tag, field],
);

function byTag<Name, Entry>(
  names: readonly Name[],
  entryOf: (name: Name) => readonly [tag: number, entry: Entry],
): (Entry | undefined)[] {
  const list = new Array<Entry | undefined>(256).fill(undefined);
  for (const [tag, entry] of names.map(entryOf)) list[tag] = entry;
  return list;
}

function bitsOf(names: readonly OpField[]): number {
  return names.reduce((bits, field) => bits | bitOf(opFields[field].tag), 0);
}

function bitOf(tag: number): number {
  return 1 << (tag >> 3);
}

export function kindOfTag(tag: number): OpKind | undefined {
  return layouts[tag]?.kind;
}

/** Parses the ops of one batch. After an op is rejected, `rejection` holds the reason. */
export class OpParser implements Cursor {
  readonly bytes: Uint8Array;
  pos = 0;
  rejection: OpRejection = { code: Code.UNSPECIFIED, message: '' };
  /** The log format that the ops parsed so far need. */
  format: number = BASE_FORMAT;
  /** Whether the batch holds reads. */
  isReading = false;
  readonly #valueBytesMax: number;
  readonly #nodeId: string | undefined;
  /** True while the ops nested in a transaction are being parsed. */
  #isInside = false;

  /**
   * `nodeId` is named in errors about unknown ops and fields, to show which node needs an upgrade.
   */
  constructor(bytes: Uint8Array, valueBytesMax: number, nodeId?: string) {
    this.bytes = bytes;
    this.#valueBytesMax = valueBytesMax;
    this.#nodeId = nodeId;
  }

  /** Returns the op, or undefined after setting `rejection`. Leaves `pos` unspecified. */
  parse(start: number, end: number): DecodedOp | undefined {
    if (start === end) return this.#reject('the op is empty');
    const tagged = layouts[this.bytes[start]!];
    const layout = this.isReading && tagged?.kind === 'execute' ? queryLayout : tagged;
    this.pos = start + 1;
    // From field 16 on, a tag has a second byte.
    if (this.bytes[start]! >= 0x80 && (this.bytes[this.pos++] !== 1 || layout === undefined)) {
      this.#failUnknown('this op');
      return undefined;
    }
    const length = readLength(this, end);
    if (length < 0) return this.#reject('the op is truncated');
    if (this.pos + length !== end) return this.#reject('the op has more than one field');
    if (layout === undefined) {
      this.#failUnknown('this op');
      return undefined;
    }
    const op = new DecodedOp(layout.kind, this.bytes);
    return this.#readFields(op, layout, end) ? op : undefined;
  }

  #readFields(op: DecodedOp, { fields }: Layout, end: number): boolean {
    let left = fields;
    while (this.pos < end) {
      const tag = this.bytes[this.pos++]!;
      const bit = bitOf(tag);
      if ((left & bit) === 0) {
        if ((fields & bit) === 0) return this.#failUnknown(`field ${tag >> 3} of ${op.kind}`);
        return this.#fail('the op has a repeated field');
      }
      left ^= bit;
      const isRead = tag === KEY_TAG ? this.#readKey(op, end) : this.#readField(op, tag, end);
      if (!isRead) return false;
    }
    if (op.keyEnd === 0 && !opRule(op.kind).isRange) return this.#fail('the key is empty');
    const conflict = conflictIn(op);
    if (conflict !== undefined) return this.#fail(conflict);
    if (op.kind === 'transaction' && !this.#readSteps(op)) return false;
    if (op.kind === 'record' && op.idempotency === undefined) return this.#fail(MALFORMED_TOKEN);
    this.format = Math.max(this.format, formatOf(op));
    return true;
  }

  /** Validates a transaction's nested ops by the same rules as top-level ops. */
  #readSteps({ valueStart, valueEnd }: DecodedOp): boolean {
    if (this.#isInside) return this.#fail('transaction is not allowed in a transaction');
    this.#isInside = true;
    const read = readTransaction(this, valueStart, valueEnd);
    this.#isInside = false;
    if (typeof read === 'string') return this.#fail(read);
    const error = transactionError(read);
    if (error !== undefined) return this.#fail(error);
    this.format = Math.max(this.format, formatOfConditions(read));
    return true;
  }

  #readField(op: DecodedOp, tag: number, end: number): boolean {
    const field = fieldNames[tag];
    switch (field) {
      case undefined:
        return this.#failUnknown(`field ${tag >> 3} of ${op.kind}`);
      case 'value':
        return this.#readValue(op, end);
      case 'tags':
        return this.#readTags(op, end);
      case 'idempotency':
        return this.#readToken(op, end);
      case 'loadToken':
      case 'cacheRead':
        return this.#readCaching(op, field, end);
      case 'ttlMs':
        op.ttlMs = readVarint(this, end);
        return op.ttlMs >= 1 || this.#failNotInteger(field);
      case 'ifRevision':
        op.ifRevision = readVarint(this, end);
        return op.ifRevision >= 1 || this.#failNotInteger(field);
      case 'keepTtl':
      case 'noTtl':
      case 'ifAbsent':
      case 'ifPresent':
      case 'returnPrevious':
      case 'lock':
      case 'clearing': {
        const flag = readVarint(this, end);
        op[field] = flag === 1;
        return flag === 0 || flag === 1 || this.#fail(`${opFields[field].name} is neither 0 nor 1`);
      }
    }
  }

  #readValue(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    const bytesMax = this.#valueBytesMax;
    if (length < 0) return this.#fail('the value is truncated');
    // The value of a routed op is a whole request or result, which may itself contain a key or
    // value of the maximum size. Only the op size limit applies to it.
    if (length > bytesMax && !opRule(op.kind).isRouted) {
      return this.#failTooLarge('value', length, `${bytesMax} (cache.max_value_bytes)`);
    }
    op.valueStart = this.pos;
    this.pos += length;
    op.valueEnd = this.pos;
    return true;
  }

  #readToken(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    if (length < 0 || this.#isInside) return this.#fail(MALFORMED_TOKEN);
    op.idempotency = binaryOf(this.bytes, this.pos, this.pos + length);
    this.pos += length;
    const anchor = decodeIdempotencyToken(op.idempotency)?.anchor;
    if (op.kind !== 'record') return anchor === '' || this.#fail(MALFORMED_TOKEN);
    // A shard places the op by its anchor. The routing key has served only the sender.
    if (!anchor || op.keyEnd === 0) return this.#fail(MALFORMED_TOKEN);
    op.keyStart = this.pos - anchor.length;
    op.keyEnd = this.pos;
    return true;
  }

  #readCaching(op: DecodedOp, field: 'loadToken' | 'cacheRead', end: number): boolean {
    const length = readLength(this, end);
    if (length < 0) return this.#fail(`${opFields[field].name} is truncated`);
    if (this.#isInside)
      return this.#fail(`${opFields[field].name} is not allowed in a transaction`);
    const start = this.pos;
    this.pos += length;
    if (field === 'cacheRead') op.cacheRead = this.bytes.subarray(start, this.pos);
    else op.loadToken = binaryOf(this.bytes, start, this.pos);
    return true;
  }

  #readKey(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    if (length < 0) return this.#fail('the key is truncated');
    if (length === 0) return this.#fail('the key is empty');
    if (length > KEY_BYTES_MAX) return this.#failTooLarge('key', length, KEY_BYTES_MAX);
    op.keyStart = this.pos;
    this.pos += length;
    op.keyEnd = this.pos;
    return isUtf8(this.bytes, op.keyStart, this.pos) || this.#fail('the key is not UTF-8');
  }

  #readTags(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    if (length < 0) return this.#fail('the tags are truncated');
    const tagsEnd = this.pos + length;
    const tags = new Set<string>();
    // One more may be the stale period.
    while (this.pos < tagsEnd && tags.size <= TAGS_MAX + 1) {
      const field = this.bytes[this.pos++];
      const tagBytes = readLength(this, tagsEnd);
      if (field !== TAG_NAME || tagBytes < 0) return this.#fail('the tags are truncated');
      const start = this.pos;
      this.pos += tagBytes;
      if (!isUtf8(this.bytes, start, this.pos)) return this.#fail('a tag is not UTF-8');
      tags.add(textAt(this.bytes, start, this.pos));
    }
    op.tags = [...tags];
    const error = tagsError(op.tags);
    return error === undefined || this.#fail(error);
  }

  #reject(message: string): undefined {
    this.rejection = { code: Code.INVALID_ARGUMENT, message };
    return undefined;
  }

  #fail(message: string): false {
    this.rejection = { code: Code.INVALID_ARGUMENT, message };
    return false;
  }

  #failNotInteger(field: OpField): false {
    return this.#fail(`${opFields[field].name} must be an integer from 1 to ${INTEGER_MAX}`);
  }

  #failUnknown(what: string): false {
    const node = this.#nodeId === undefined ? 'this node' : `node ${this.#nodeId}`;
    return this.#fail(`${node} does not know ${what}: it may run an older release`);
  }

  #failTooLarge(what: string, bytes: number, limit: number | string): false {
    const message = `the ${what} has ${bytes} bytes, more than ${limit}`;
    this.rejection = { code: Code.TOO_LARGE, message };
    return false;
  }
}

/** Decodes a transaction op that has passed validation. Throws a CodecError for any other bytes. */
export function decodeTransaction(op: DecodedOp): Transaction<DecodedOp> {
  const parser = new OpParser(op.bytes, INTEGER_MAX);
  const read = readTransaction(parser, op.valueStart, op.valueEnd);
  if (typeof read === 'string') throw new CodecError(read);
  return read;
}

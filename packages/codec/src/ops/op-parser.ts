/**
 * The strict decoder of one op, the only one there is (R12): what it refuses at the leader is
 * never decoded by anyone else, what it accepts decodes to the same op on every replica.
 *
 * Logs are read with it as well. So no rule may be added here that an op in a log may break: a rule
 * for new ops alone, as the limit of values is, belongs to `decodeOps`.
 */
import { Code } from '../code.js';
import { CodecError } from '../errors.js';
import { INTEGER_MAX, KEY_BYTES_MAX } from '../limits.js';
import { isUtf8, textAt } from '../wire/utf8.js';
import { type Cursor, readLength, readVarint } from '../wire/varint.js';
import { DecodedOp } from './decoded-op.js';
import { type Refusal, tagsError } from './key.js';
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
import { type Transaction, transactionError } from './transaction.js';
import { readTransaction } from './transaction-reader.js';

/** Of each in the message of tags. */
const TAG_NAME = 0x0a;

/** What an op's message may look like; a bit stands for each field. */
interface Layout {
  readonly kind: OpKind;
  readonly fields: number;
  /** Those that entries of the oldest format do not have; all of them in an op that came later. */
  readonly newer: number;
}

/** By tag byte; undefined for what this release does not know. */
const layouts: readonly (Layout | undefined)[] = byTag(opKinds, (kind) => {
  const { tag, takes, format } = opRule(kind);
  const fields = bitsOf(takes) | bitOf(KEY_TAG);
  const newer = bitsOf(takes.filter((field) => opFields[field].format !== undefined));
  return [tag, { kind, fields, newer: format === undefined ? newer : fields }];
});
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

/** Parses the ops of one batch. A refused op leaves its reason in `refusal`. */
export class OpParser implements Cursor {
  readonly bytes: Uint8Array;
  pos = 0;
  refusal: Refusal = { code: Code.UNSPECIFIED, message: '' };
  /** The oldest format of entries that has all ops so far (R12). */
  format = 1;
  readonly #valueBytesMax: number;
  readonly #nodeId: string | undefined;
  /** The ops are those of a transaction. */
  #isInside = false;

  /** `nodeId` is named in refusals of what this release does not know: others may. */
  constructor(bytes: Uint8Array, valueBytesMax: number, nodeId?: string) {
    this.bytes = bytes;
    this.#valueBytesMax = valueBytesMax;
    this.#nodeId = nodeId;
  }

  /** The op from start to end, or undefined with a reason. Leaves pos anywhere. */
  parse(start: number, end: number): DecodedOp | undefined {
    if (start === end) return this.#refuse('the op is empty');
    const layout = layouts[this.bytes[start]!];
    this.pos = start + 1;
    const length = readLength(this, end);
    if (length < 0) return this.#refuse('the op is cut off');
    if (this.pos + length !== end) return this.#refuse('the op has more than one field');
    if (layout === undefined) {
      this.#failUnknown('this op');
      return undefined;
    }
    const op = new DecodedOp(layout.kind, this.bytes);
    return this.#readFields(op, layout, end) ? op : undefined;
  }

  #readFields(op: DecodedOp, { fields, newer }: Layout, end: number): boolean {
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
    if (((fields ^ left) & newer) !== 0) this.format = Math.max(this.format, formatOf(op));
    return true;
  }

  /** What is in a transaction has to be as good as what is not. */
  #readSteps({ valueStart, valueEnd }: DecodedOp): boolean {
    if (this.#isInside) return this.#fail('a transaction does not take transaction');
    this.#isInside = true;
    const read = readTransaction(this, valueStart, valueEnd);
    this.#isInside = false;
    const problem = typeof read === 'string' ? read : transactionError(read);
    return problem === undefined || this.#fail(problem);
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
      case 'ttlMs':
        op.ttlMs = readVarint(this, end);
        return op.ttlMs >= 1 || this.#failNoInteger(field);
      case 'ifRevision':
        op.ifRevision = readVarint(this, end);
        return op.ifRevision >= 1 || this.#failNoInteger(field);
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
    if (length < 0) return this.#fail('the value is cut off');
    if (length > bytesMax) return this.#failTooLarge('value', length, bytesMax);
    op.valueStart = this.pos;
    this.pos += length;
    op.valueEnd = this.pos;
    return true;
  }

  #readKey(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    if (length < 0) return this.#fail('the key is cut off');
    if (length === 0) return this.#fail('the key is empty');
    if (length > KEY_BYTES_MAX) return this.#failTooLarge('key', length, KEY_BYTES_MAX);
    op.keyStart = this.pos;
    this.pos += length;
    op.keyEnd = this.pos;
    return isUtf8(this.bytes, op.keyStart, this.pos) || this.#fail('the key is not UTF-8');
  }

  #readTags(op: DecodedOp, end: number): boolean {
    const length = readLength(this, end);
    if (length < 0) return this.#fail('the tags are cut off');
    const tagsEnd = this.pos + length;
    const tags: string[] = [];
    while (this.pos < tagsEnd) {
      const field = this.bytes[this.pos++];
      const tagBytes = readLength(this, tagsEnd);
      if (field !== TAG_NAME || tagBytes < 0) return this.#fail('the tags are cut off');
      const start = this.pos;
      this.pos += tagBytes;
      if (!isUtf8(this.bytes, start, this.pos)) return this.#fail('a tag is not UTF-8');
      const name = textAt(this.bytes, start, this.pos);
      if (!tags.includes(name)) tags.push(name);
      const problem = tagsError(tags);
      if (problem !== undefined) return this.#fail(problem);
    }
    op.tags = tags;
    return true;
  }

  #refuse(message: string): undefined {
    this.refusal = { code: Code.INVALID_ARGUMENT, message };
    return undefined;
  }

  #fail(message: string): false {
    this.refusal = { code: Code.INVALID_ARGUMENT, message };
    return false;
  }

  #failNoInteger(field: OpField): false {
    return this.#fail(`${opFields[field].name} is no integer from 1 to ${INTEGER_MAX}`);
  }

  #failUnknown(what: string): false {
    const node = this.#nodeId === undefined ? 'this node' : `node ${this.#nodeId}`;
    return this.#fail(`${node} does not know ${what}: it may run an older release`);
  }

  #failTooLarge(what: string, bytes: number, bytesMax: number): false {
    const message = `the ${what} has ${bytes} bytes, more than ${bytesMax}`;
    this.refusal = { code: Code.TOO_LARGE, message };
    return false;
  }
}

/** What an op that was let through asks for; throws a CodecError for bytes that never were. */
export function decodeTransaction(op: DecodedOp): Transaction<DecodedOp> {
  const parser = new OpParser(op.bytes, INTEGER_MAX);
  const read = readTransaction(parser, op.valueStart, op.valueEnd);
  if (typeof read === 'string') throw new CodecError(read);
  return read;
}

import type { Bytes } from '../commands/binary.js';
import type { CommandRequest } from '../commands/request.js';
import { allocate } from '../wire/memory.js';
import { utf8Bytes, writeUtf8 } from '../wire/utf8.js';
import { keyText } from './key-span.js';
import { alwaysHasPayload, noTags, type Op, type OpKind } from './ops.js';

/**
 * A zero-copy view of a received op: key and value are offsets into the batch's bytes, so nothing
 * is copied or converted to a string on the way to the state machine. The `key` and `value` getters
 * allocate, and are meant for messages, logs and access checks.
 */
export class DecodedOp implements Op {
  readonly kind: OpKind;
  readonly bytes: Uint8Array;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  ttlMs = 0;
  keepTtl = false;
  noTtl = false;
  ifAbsent = false;
  ifPresent = false;
  ifRevision = 0;
  returnPrevious: boolean;
  clearing = false;
  lock = false;
  tags: readonly string[] = noTags;
  idempotency: Bytes | undefined = undefined;
  loadToken: Bytes | undefined = undefined;
  cacheRead: Uint8Array | undefined = undefined;
  /** The op's commands, if they came with it. `value` may then be a blank; see `blankFor`. */
  request: CommandRequest | undefined = undefined;

  constructor(kind: OpKind, bytes: Uint8Array) {
    this.kind = kind;
    this.bytes = bytes;
    this.returnPrevious = alwaysHasPayload(kind);
  }

  get key(): string {
    return keyText(this);
  }

  get value(): Uint8Array {
    return this.bytes.subarray(this.valueStart, this.valueEnd);
  }

  /** Builds a DecodedOp from a plain op, for callers that use a state machine directly. */
  static of(plain: Op): DecodedOp {
    const { kind, key, value } = plain;
    const keyBytes = utf8Bytes(key);
    const bytes = allocate(keyBytes + value.length);
    writeUtf8(key, bytes, 0);
    bytes.set(value, keyBytes);
    const op = new DecodedOp(kind, bytes);
    op.keyEnd = keyBytes;
    op.valueStart = keyBytes;
    op.valueEnd = bytes.length;
    // Every unary read passes here, and `Object.assign` would cost more than its lookup.
    op.ttlMs = plain.ttlMs;
    op.keepTtl = plain.keepTtl;
    op.noTtl = plain.noTtl;
    op.ifAbsent = plain.ifAbsent;
    op.ifPresent = plain.ifPresent;
    op.ifRevision = plain.ifRevision;
    op.returnPrevious = plain.returnPrevious;
    op.clearing = plain.clearing;
    op.lock = plain.lock;
    op.tags = plain.tags;
    op.idempotency = plain.idempotency;
    op.loadToken = plain.loadToken;
    op.cacheRead = plain.cacheRead;
    op.request = plain.request;
    return op;
  }
}

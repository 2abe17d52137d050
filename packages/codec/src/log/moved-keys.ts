/**
 * Keys on their way from one group to another (R41): a portion of what the leader of the one reads
 * from its state and the log of the other has. Places are in the bytes that were decoded.
 */
import { CodecError } from '../errors.js';
import { tagsError } from '../ops/key.js';
import { isUtf8 } from '../wire/utf8.js';
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';

export interface KeyPlace {
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
}

export interface MovedKey extends KeyPlace {
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly revision: number;
  readonly version: number;
  /** Its whole time to live; 0: it does not expire. */
  readonly ttlMs: number;
  /** In the cluster time of the group that it comes from. */
  readonly expireAtMs: number;
  readonly tags: readonly string[];
  readonly lock: boolean;
}

export interface MovedKeys {
  /** Cluster time of the group that they come from. */
  readonly nowMs: number;
  /** No longer there; they go before the others come. */
  readonly gone: readonly KeyPlace[];
  /** From the one that was not used for the longest time. */
  readonly keys: readonly MovedKey[];
}

const KEY_FRAMING_BYTES = 48;

export class MovedKeysWriter {
  readonly #writer: ReturnType<typeof createWriter>;
  count = 0;

  constructor(bytesHint: number) {
    this.#writer = createWriter(bytesHint);
  }

  get length(): number {
    return this.#writer.length;
  }

  gone({ bytes, keyStart, keyEnd }: KeyPlace): void {
    this.#writer.bytesAlways(1, bytes.subarray(keyStart, keyEnd));
    this.count++;
  }

  key(key: MovedKey): void {
    const { bytes, keyEnd, keyStart, valueEnd, valueStart } = key;
    const writer = this.#writer;
    writer.begin(2, KEY_FRAMING_BYTES + keyEnd - keyStart + valueEnd - valueStart);
    writer.bytes(1, bytes.subarray(keyStart, keyEnd));
    writer.bytes(2, bytes.subarray(valueStart, valueEnd));
    writer.uint(3, key.revision);
    writer.uint(4, key.version);
    writer.uint(5, key.ttlMs);
    writer.uint(6, key.expireAtMs);
    for (const tag of key.tags) writer.string(7, tag);
    writer.bool(8, key.lock);
    writer.end();
    this.count++;
  }

  finish(nowMs: number): Uint8Array {
    this.#writer.uint(3, nowMs);
    return this.#writer.finish();
  }
}

/** Strict, as what is logged has to be; throws a CodecError. */
export function decodeMovedKeys(bytes: Uint8Array): MovedKeys {
  const reader = createReader(bytes);
  const gone: KeyPlace[] = [];
  const keys: MovedKey[] = [];
  let nowMs = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) {
      const keyStart = reader.start();
      gone.push(checked({ bytes, keyStart, keyEnd: reader.pos }));
    } else if (tag === 0x12) keys.push(readKey(reader));
    else if (tag === 0x18) nowMs = reader.uint();
    else throw unknownField('MovedKeys', tag);
  }
  return { gone, keys, nowMs };
}

function readKey(reader: WireReader): MovedKey {
  let keyStart = 0;
  let keyEnd = 0;
  let valueStart = 0;
  let valueEnd = 0;
  let revision = 0;
  let version = 0;
  let ttlMs = 0;
  let expireAtMs = 0;
  const tags: string[] = [];
  let lock = false;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) {
      keyStart = reader.start();
      keyEnd = reader.pos;
    } else if (tag === 0x12) {
      valueStart = reader.start();
      valueEnd = reader.pos;
    } else if (tag === 0x18) revision = reader.uint();
    else if (tag === 0x20) version = reader.uint();
    else if (tag === 0x28) ttlMs = reader.uint();
    else if (tag === 0x30) expireAtMs = reader.uint();
    else if (tag === 0x3a) tags.push(reader.string());
    else if (tag === 0x40) lock = reader.bool();
    else throw unknownField('MovedKey', tag);
  }
  reader.leave(outer);
  const isWhole = version >= 1 && revision >= version && ttlMs > 0 === expireAtMs > 0;
  if (!isWhole || (lock && ttlMs === 0) || tagsError(tags) !== undefined)
    throw new CodecError('MovedKey: it is not as a group has it');
  const { bytes } = reader;
  // Written out: there are many, and a spread takes longer than all the rest.
  return checked({
    bytes,
    keyStart,
    keyEnd,
    valueStart,
    valueEnd,
    revision,
    version,
    ttlMs,
    expireAtMs,
    tags,
    lock,
  });
}

function checked<P extends KeyPlace>(place: P): P {
  const { bytes, keyEnd, keyStart } = place;
  if (keyEnd > keyStart && isUtf8(bytes, keyStart, keyEnd)) return place;
  throw new CodecError('a key that moves is no UTF-8 text');
}

function unknownField(message: string, tag: number): CodecError {
  return new CodecError(`${message}: tag ${tag} is unknown`);
}

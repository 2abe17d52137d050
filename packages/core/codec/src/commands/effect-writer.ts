/**
 * The leader's side of effects. Each is written once, straight into its log entry, and is then the
 * same view of that entry that a follower gets by decoding it.
 */
import { allocate } from '../wire/memory.js';
import { varintBytes, writeVarint } from '../wire/varint.js';
import { type Bytes, writeBinary } from './binary.js';
import { fieldBytes, writeHead } from './binary-fields.js';
import { checkEffect, DecodedEffect, type EffectKind } from './effects.js';

/** The effects of one command or transaction. */
export type EffectList = readonly NewEffect[];

const unwritten: Uint8Array = allocate(0);

export class NewEffect extends DecodedEffect {
  readonly #length: number;
  #key: Bytes;
  #argument: Bytes;
  #value: Bytes;

  /** Fields that the kind does not use are '' or 0. */
  constructor(
    kind: EffectKind,
    key: Bytes,
    argument: Bytes,
    value: Bytes,
    first: number,
    second: number,
  ) {
    super(unwritten);
    this.kind = kind;
    // The leader must apply the integers that the followers will read.
    this.first = Math.floor(first);
    this.second = Math.floor(second);
    this.#key = key;
    this.#argument = argument;
    this.#value = value;
    const heads = optionalBytes(argument.length) + optionalBytes(value.length);
    const numbers = optionalBytes(kind) + optionalBytes(this.first) + optionalBytes(this.second);
    this.#length = fieldBytes(key.length) + heads + argument.length + value.length + numbers;
  }

  /** The effect's strings, until `moveTo` is called. */
  get strings(): { readonly key: Bytes; readonly argument: Bytes; readonly value: Bytes } {
    return { key: this.#key, argument: this.#argument, value: this.#value };
  }

  get encodedBytes(): number {
    return fieldBytes(this.#length);
  }

  /**
   * Moves the effect's strings into `bytes`, and returns the position after it. Throws a CodecError
   * if a follower would reject the effect.
   */
  moveTo(bytes: Uint8Array, start: number): number {
    if (this.bytes !== unwritten) throw new Error('an effect can be written only once');
    this.bytes = bytes;
    const pos = writeOptional(0x08, this.kind, bytes, writeHead(1, this.#length, bytes, start));
    this.keyStart = writeHead(2, this.#key.length, bytes, pos);
    this.keyEnd = writeBinary(this.#key, bytes, this.keyStart);
    this.argumentStart = writeOptional(0x1a, this.#argument.length, bytes, this.keyEnd);
    this.argumentEnd = writeBinary(this.#argument, bytes, this.argumentStart);
    this.valueStart = writeOptional(0x22, this.#value.length, bytes, this.argumentEnd);
    this.valueEnd = writeBinary(this.#value, bytes, this.valueStart);
    this.#key = '';
    this.#argument = '';
    this.#value = '';
    checkEffect(this);
    const end = writeOptional(0x28, this.first, bytes, this.valueEnd);
    return writeOptional(0x30, this.second, bytes, end);
  }
}

export function effectListBytes(effects: EffectList): number {
  let size = 0;
  for (const effect of effects) size += effect.encodedBytes;
  return size;
}

/** Moves the effects into a buffer of their own. */
export function encodeEffectList(effects: EffectList): Uint8Array {
  const bytes = allocate(effectListBytes(effects));
  let pos = 0;
  for (const effect of effects) pos = effect.moveTo(bytes, pos);
  return bytes;
}

/** The size of a tag with its integer or length, which are omitted for 0. */
function optionalBytes(value: number): number {
  return value === 0 ? 0 : 1 + varintBytes(value);
}

function writeOptional(tag: number, value: number, bytes: Uint8Array, pos: number): number {
  if (value === 0) return pos;
  bytes[pos] = tag;
  return writeVarint(value, bytes, pos + 1);
}

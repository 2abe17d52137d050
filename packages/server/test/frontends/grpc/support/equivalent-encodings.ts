/** Rewrites a protobuf message into other bytes that have the same meaning. */
import { createFileRegistry, type DescMessage, fromBinary, ScalarType } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { descriptorSetBase64 } from '@cashe/proto';

const set = Uint8Array.from(Buffer.from(descriptorSetBase64, 'base64'));
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, set));

export const messageNamed = (name: string): DescMessage => registry.getMessage(`cashe.v1.${name}`);

/** The payload of a length-delimited field lacks its length, and that of a group its end. */
interface Entry {
  readonly number: number;
  readonly wireType: WireType;
  readonly payload: number[];
}

export function varint(value: bigint | number): number[] {
  const rest = BigInt(value) >> 7n;
  const low = Number(BigInt(value) & 0x7fn);
  return rest === 0n ? [low] : [low | 0x80, ...varint(rest)];
}

export function bytesOf(entries: readonly Entry[]): number[] {
  return entries.flatMap(({ number, wireType, payload }) => [
    ...varint(number * 8 + wireType),
    ...(wireType === WireType.LengthDelimited ? varint(payload.length) : []),
    ...payload,
    ...(wireType === WireType.StartGroup ? varint(number * 8 + WireType.EndGroup) : []),
  ]);
}

function entriesOf(bytes: readonly number[]): Entry[] {
  const reader = new BinaryReader(Uint8Array.from(bytes));
  const entries = [];
  while (reader.pos < reader.len) {
    const [number, wireType] = reader.tag();
    const payload = wireType === WireType.LengthDelimited ? reader.bytes() : reader.skip(wireType);
    entries.push({ number, wireType, payload: [...payload] });
  }
  return entries;
}

function zeroOf({ number, scalar, message }): Entry {
  if (message || scalar === ScalarType.STRING || scalar === ScalarType.BYTES) {
    return { number, wireType: WireType.LengthDelimited, payload: [] };
  }
  if (scalar !== ScalarType.DOUBLE) return { number, wireType: WireType.Varint, payload: [0] };
  return { number, wireType: WireType.Bit64, payload: Array(8).fill(0) };
}

/** Decoders that take these for a field of another message fail, or set a flag. */
const unknownValues = [
  { wireType: WireType.Varint, payload: [1] },
  { wireType: WireType.Varint, payload: varint(2n ** 64n - 1n) },
  { wireType: WireType.Bit64, payload: Array(8).fill(0xff) },
  { wireType: WireType.Bit32, payload: Array(4).fill(0xff) },
  { wireType: WireType.LengthDelimited, payload: [0xff, 0xff] },
  { wireType: WireType.StartGroup, payload: [] },
  // A number, a group with a string, and bytes that look like the end of a group.
  { wireType: WireType.StartGroup, payload: [0x10, 1, 0x0b, 0x0a, 1, 0x78, 0x0c, 0x1a, 1, 0x0c] },
];

export const REWRITES = [
  ...['default', 'unknown', 'order', 'overwritten'],
  ...['other case', 'merged', 'unpacked', 'padded'],
];

export class Rewriter {
  /** The rewrites that have been applied. */
  readonly used = new Set<string>();
  readonly #below: (count: number) => number;

  constructor(below: (count: number) => number) {
    this.#below = below;
  }

  rewrite(type: DescMessage, bytes: Uint8Array): Buffer {
    return Buffer.from(bytesOf(this.#entries(type, [...bytes])));
  }

  #does(rewrite: string): boolean {
    if (this.#below(2) === 0) return false;
    this.used.add(rewrite);
    return true;
  }

  #entries(type: DescMessage, bytes: readonly number[]): Entry[] {
    const given = entriesOf(bytes);
    // The occurrences of a field, or of the cases of a oneof, must keep their order.
    const queues = type.fields.map((field) => {
      const own = given.filter(({ number }) => number === field.number);
      if (own.length > 0) return own.flatMap((entry) => this.#occurrences(field, entry));
      const hasPresence = field.message || field.proto.proto3Optional || field.oneof;
      return !hasPresence && field.fieldKind !== 'list' && this.#does('default')
        ? [zeroOf(field)]
        : [];
    });
    for (let left = 4; left > 0; left--) {
      const number = 1 + this.#below(left === 1 ? 100_000 : 16);
      if (type.fields.some((field) => field.number === number) || !this.#does('unknown')) continue;
      queues.push([{ number, ...unknownValues[this.#below(unknownValues.length)] }]);
    }
    if (!this.#does('order')) return queues.flat();
    return queues.flat().map(() => {
      const left = queues.filter(({ length }) => length > 0);
      return left[this.#below(left.length)].shift();
    });
  }

  #occurrences(field, entry: Entry): Entry[] {
    const isList = field.fieldKind === 'list';
    const other = field.oneof?.fields[this.#below(field.oneof.fields.length)] ?? field;
    const before = other !== field && this.#does('other case') ? [zeroOf(other)] : [];
    if (field.message) {
      const inner = this.#entries(field.message, entry.payload);
      const cut = this.#below(inner.length + 1);
      const parts =
        !isList && this.#does('merged') ? [inner.slice(0, cut), inner.slice(cut)] : [inner];
      return [...before, ...parts.map((part) => ({ ...entry, payload: bytesOf(part) }))];
    }
    const { payload, wireType } = entry;
    if (field.packed && this.#does('unpacked')) {
      const ends = payload.flatMap((byte, at) => (byte < 0x80 ? at + 1 : []));
      const items = ends.map((end, at) => payload.slice(ends[at - 1] ?? 0, end));
      return items.map((item) => ({ ...zeroOf(field), payload: item }));
    }
    if (!isList && this.#does('overwritten')) before.push(zeroOf(field));
    if (wireType !== WireType.Varint || payload.length > 4 || !this.#does('padded')) {
      return [...before, entry];
    }
    return [...before, { ...entry, payload: [...payload.map((byte) => byte | 0x80), 0] }];
  }
}

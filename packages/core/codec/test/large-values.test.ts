// Each encoding that avoids copying large values gives the bytes of the plain one.
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  binaryOf,
  binaryOfText,
  createPieceWriter,
  createWriter,
  decodeOps,
  encodeLargeReply,
  encodeReply,
  LARGE_VALUE_BYTES_MIN,
  mapReply,
  OpsEncoder,
  opFor,
  textOfBinary,
  wholeEntryLimitsMax,
} from '../src/index.js';

const large = Buffer.alloc(LARGE_VALUE_BYTES_MIN, 'large');
const value = fc
  .tuple(fc.constantFrom(0, 3, 3000, large.length - 1, large.length, 16_380), fc.nat())
  .map(([size, seed]) => Buffer.alloc(size, `${seed}`));
const { tree } = fc.letrec((tie) => ({
  tree: fc.array(fc.oneof({ maxDepth: 3 }, value, fc.nat(), tie('tree')), { maxLength: 4 }),
}));

it('a message in pieces has the same bytes, and holds large values themselves', () => {
  const write = (writer, items, hint) => {
    for (const item of items) {
      if (Array.isArray(item)) {
        writer.begin(1, hint);
        write(writer, item, hint).end();
      } else if (typeof item === 'number') writer.uint(2, item);
      else writer.bytes(3, item);
    }
    return writer;
  };
  fc.assert(
    fc.property(tree, fc.constantFrom(0, 200, 2 ** 22), (items, hint) => {
      const pieces = write(createPieceWriter(large.length), items, hint).finishPieces();
      expect(Buffer.concat(pieces).equals(write(createWriter(), items, 0).finish())).toBe(true);
      const values = items.flat(Infinity).filter(({ length }) => length >= large.length);
      expect(values.every((one) => pieces.includes(one))).toBe(true);
    }),
  );
});

it('a large reply has the same bytes, and none of what its memory held', () => {
  const asText = (item) =>
    Array.isArray(item) ? item.map(asText) : Buffer.isBuffer(item) ? binaryOf(item) : item;
  fc.assert(
    fc.property(tree, fc.constantFrom(2, 3), (items, protocol) => {
      const reply = [items, null, large, mapReply(['field', asText(items)])];
      const bytes = encodeLargeReply(reply, protocol, (size) => Buffer.alloc(size, 0xdd));
      expect(binaryOf(bytes) === encodeReply(asText(reply), protocol)).toBe(true);
    }),
  );
});

it('a batch has its large values in place, and counts them against its limit', () => {
  const encoder = new OpsEncoder(40_000);
  fc.assert(
    fc.property(fc.array(fc.tuple(value, fc.nat(1)), { minLength: 1 }), (writes) => {
      const ops = writes.map(([bytes, ttlMs]) => ({
        ...opFor.execute('ключ', bytes),
        kind: 'set',
        ttlMs,
      }));
      const added = ops.filter((op) => encoder.add(op));
      const batch = encoder.finish(new Uint8Array(8));
      encoder.reset();
      expect(batch.length).toBeLessThanOrEqual(40_000);
      const decoded = decodeOps(batch, { kind: 'write', limits: wholeEntryLimitsMax });
      const fieldsOf = (op) => [binaryOf(op.value), op.ttlMs];
      expect(decoded.ops.map(fieldsOf)).toEqual(added.map(fieldsOf));
    }),
  );
});

it('text of any length converts to UTF-8 and back, and no invalid sequence does', () => {
  for (const padding of ['', 'x'.repeat(127), 'x'.repeat(large.length)]) {
    for (const part of ['a', '\0', '\x80', 'é', '€', '😀', '\ufeff', '\ufffd', '\ud800']) {
      for (const text of [padding + part, part + padding + part]) {
        expect(binaryOfText(text)).toBe(binaryOf(new TextEncoder().encode(text)));
        expect(textOfBinary(binaryOfText(text))).toBe(text.toWellFormed());
      }
    }
    for (const hex of ['80', 'c080', 'c3', 'e282', 'eda080', 'f4908080', 'ff', 'efbfbdff']) {
      const part = binaryOf(Buffer.from(hex, 'hex'));
      expect([padding + part, part + padding].map(textOfBinary)).toEqual([undefined, undefined]);
    }
  }
});

import { encodeReply, statusReply } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { BinaryBuilder } from '../../src/commands/binary-builder.js';

const texts = fc
  .tuple(fc.uint8Array({ maxLength: 7 }), fc.constantFrom(1, 36, 64))
  .map(([bytes, times]) => Buffer.from(bytes).toString('latin1').repeat(times));

it('builds the same string as concatenation', () => {
  const steps = fc.record({ text: texts, times: fc.nat(20) });
  const property = fc.property(fc.array(steps), (list) => {
    const builder = new BinaryBuilder();
    let model = '';
    for (const { text, times } of list) {
      for (let time = 0; time < times; time++) {
        builder.add(text);
        builder.addByte(time);
        model += text + String.fromCharCode(time);
      }
    }
    expect(builder.finish()).toBe(model);
  });
  void fc.assert(property, { seed: 1, numRuns: 200 });
});

it('adds single bytes beyond the size of its buffer', () => {
  const builder = new BinaryBuilder();
  for (let count = 0; count < 5000; count++) builder.addByte(0xff);
  expect(builder.finish()).toBe('\xff'.repeat(5000));
});

it.each([2, 3])('encodes a long array like its items in RESP%d', (protocol) => {
  const simple = fc.oneof(texts, fc.integer(), fc.constant(null), texts.map(statusReply));
  const arrays = fc.array(fc.oneof(simple, fc.array(simple)), { minLength: 40 });
  const property = fc.property(arrays, (items) => {
    const encoded = items.map((item) => encodeReply(item, protocol)).join('');
    expect(encodeReply(items, protocol)).toBe(`*${items.length}\r\n${encoded}`);
  });
  void fc.assert(property, { seed: 1, numRuns: 30 });
});

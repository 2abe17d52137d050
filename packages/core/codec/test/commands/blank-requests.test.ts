import { crc32 } from 'node:zlib';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  batchBytes,
  blankFor,
  encodeCommandRequest,
  fillBlanks,
  OpsEncoder,
  omittedBytesOf,
  opFor,
} from '../../src/index.js';

const texts = fc.array(fc.string({ size: 'medium' }), { minLength: 1, maxLength: 4 });
const commands = fc.array(texts, { maxLength: 2 });
const unit = fc.record({ commands, isTransaction: fc.boolean(), watches: texts });
const request = fc.record({
  database: fc.nat(15),
  protocol: fc.constantFrom(2, 3),
  units: fc.array(unit, { minLength: 1, maxLength: 3 }),
  scripts: fc.constantFrom([], [], [], ['return 1'], ['x'.repeat(900)], ['x'.repeat(270_000)]),
  suppliesScripts: fc.boolean(),
  connection: fc.maxSafeNat(),
  writer: fc.nat(),
});

function opsOf(values: Uint8Array[], nonce: Uint8Array): Uint8Array {
  const encoder = new OpsEncoder(2 ** 21);
  for (const [at, value] of values.entries())
    encoder.add(opFor.execute(at === 1 ? '' : 'ключ', value));
  return encoder.finish(nonce);
}

it('a batch with its blanks filled in has the encoded requests and the same CRC', () => {
  const calls = fc.array(fc.tuple(request, fc.boolean()), { minLength: 1, maxLength: 4 });
  fc.assert(
    fc.property(calls, fc.uint8Array({ minLength: 8, maxLength: 8 }), (sent, nonce) => {
      const requests = sent.map(([one, isOwn]) => (isOwn ? one : undefined));
      const encoded = sent.map(([one]) => encodeCommandRequest(one));
      const values = requests.map((one, at) => (one === undefined ? encoded[at] : blankFor(one)));
      const omittedBytes = values.reduce(
        (sum, one, at) => sum + omittedBytesOf(one, requests[at]),
        0,
      );
      const batch = { ops: opsOf(values, nonce), requests, omittedBytes };
      fillBlanks(batch, crc32);
      const { ops } = fillBlanks(batch, crc32);
      expect(batchBytes(batch) - ops.length).toBeLessThanOrEqual(6 * requests.length);
      expect(Buffer.compare(ops.subarray(0, -4), opsOf(encoded, nonce).subarray(0, -4))).toBe(0);
      expect(crc32(ops)).toBe(crc32(opsOf(values, nonce)));
    }),
  );
});

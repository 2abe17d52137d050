import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  CodecError,
  type CommandWait,
  decodeCommandRequest,
  decodeCommandWait,
  encodeCommandWait,
  isCommandWait,
  OpsEncoder,
  opFor,
  WAIT_KEYS_MAX,
  waitBatch,
  waitIn,
} from '../../src/index.js';

const wait: CommandWait = {
  id: 'a.1',
  database: 3,
  keys: ['', 'k\xff'],
  type: 'zset',
  consumes: true,
  waitMs: 4000,
};

it('a wait survives encoding, and is not a request that could be evaluated', () => {
  const bytes = encodeCommandWait(wait);
  expect([isCommandWait(bytes), decodeCommandWait(bytes)]).toEqual([true, wait]);
  expect(() => decodeCommandRequest(bytes)).toThrow(CodecError);
});

it.each(['', 'workers'])('a wait keeps the name of the consumer group %j', (group) => {
  const bytes = encodeCommandWait({ ...wait, type: 'stream', group });
  expect(decodeCommandWait(bytes).group).toBe(group);
});

it.each([
  [{ group: 'of a sorted set' }, /consumer group/],
  [{ id: '' }, /id of a wait/],
  [{ database: 16 }, /database/],
  [{ keys: new Array<string>(WAIT_KEYS_MAX + 1).fill('k') }, /at most 16384 keys/],
])('an invalid wait is rejected (%#)', (change, message) => {
  expect(() => decodeCommandWait(encodeCommandWait({ ...wait, ...change }))).toThrow(message);
});

it('a damaged wait decodes or throws a CodecError', () => {
  const valid = encodeCommandWait(wait);
  const damage = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 3 });
  fc.assert(
    fc.property(damage, (edits) => {
      const bytes = Uint8Array.from(valid);
      for (const [at, byte] of edits) bytes[at] = byte;
      try {
        expect(decodeCommandWait(bytes).database).toBeLessThan(16);
      } catch (error) {
        expect(error).toBeInstanceOf(CodecError);
      }
    }),
    { numRuns: 500 },
  );
});

it('finds a wait in a batch only if it is the whole batch', () => {
  const { ops } = waitBatch(wait, 'ключ', 0, 1);
  expect(decodeCommandWait(waitIn(ops))).toEqual(wait);
  for (let end = 0; end < ops.length; end++) expect(waitIn(ops.subarray(0, end))).toBeUndefined();
  const encoded = encodeCommandWait(wait);
  for (const others of [
    [opFor.query('k', encoded), opFor.get('k')],
    [opFor.query('k', Uint8Array.of(0x1a, 0))],
    [opFor.set('k', encoded, 0, false, false)],
  ]) {
    const encoder = new OpsEncoder();
    for (const op of others) encoder.add(op);
    expect(waitIn(encoder.finish(undefined))).toBeUndefined();
  }
});

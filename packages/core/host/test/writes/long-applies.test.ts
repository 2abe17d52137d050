import { expect, it, jest } from '@jest/globals';
import { LongApplies } from '../../src/writes/long-applies.js';

const MIB = 2 ** 20;

it('holds deadlines behind the parts of an entry that is too small for a pause', () => {
  const pauses = { holdDeadlines: jest.fn(), run: jest.fn() };
  const store = { isStaging: true, spans: {}, rewrittenBytes: () => 0 };
  const applies = new LongApplies({ group: 0, store }, { pauses }, () => undefined);
  const data = new Uint8Array(MIB);
  const part = { offset: 7 * MIB, totalBytes: 8 * MIB, bytes: data, effectCount: 1 };
  expect(applies.admits({ index: 9, kind: 'normal', data }, { payload: { part } })).toBe(true);
  expect(pauses.holdDeadlines).toHaveBeenCalled();
});

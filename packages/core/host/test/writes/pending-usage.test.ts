import { expect, it } from '@jest/globals';
import { Writes } from '../../src/writes/writes.js';

it('counts a batch once towards the demand for memory, however often it is resent', () => {
  const writes = new Writes({ proposalsMax: 100, proposalBytesMax: 10_000 });
  const push = (session: number, sequence: number): void => {
    const batch = { session, sequence, ops: new Uint8Array(10) };
    writes.push({ batch, weight: 1, isEvaluated: false, deadlineMs: 1_000 });
  };
  for (let attempt = 0; attempt < 3; attempt++) {
    push(7, 1);
    push(7, 2);
    push(8, 1);
  }
  expect(writes.pendingUsage(0)).toEqual({ bytes: 30, entries: 3 });
});

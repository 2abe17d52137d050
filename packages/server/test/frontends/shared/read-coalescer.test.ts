import { expect, it } from '@jest/globals';
import { ReadCoalescer } from '../../../src/frontends/shared/read-coalescer.js';

it("starts the first connection's reads at once, and the others after the iteration", () => {
  const deferred = [];
  const started = [];
  const coalescer = new ReadCoalescer({ defer: (run) => deferred.push(run) });
  const read = (name: string) =>
    coalescer.start({ principal: '', address: name[0] }, () => started.push(name));
  for (const name of ['a1', 'b1', 'a2', 'c1', 'b2']) read(name);
  expect([started, deferred.length]).toEqual([['a1', 'a2'], 1]);
  deferred.pop()();
  expect(started.splice(0)).toEqual(['a1', 'a2', 'b1', 'c1', 'b2']);

  for (const name of ['b3', 'a3']) read(name);
  expect(started).toEqual(['b3']);
  deferred.pop()();
  expect(started).toEqual(['b3', 'a3']);
});

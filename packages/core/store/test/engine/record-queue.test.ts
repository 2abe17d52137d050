import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { RecordQueue } from '../../src/engine/record-queue.js';

const record = fc.constantFrom(1, 2, 3, 4095, 4096, 9000);
const step = fc.record({ pushed: fc.array(record), moves: fc.boolean(), removed: record });

it('keeps records in the order of a Set', () => {
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const queue = new RecordQueue();
      const model = new Set();
      for (const { pushed, moves, removed } of steps) {
        queue.pushAll(Int32Array.from([...pushed, 7]), pushed.length, moves);
        for (const one of pushed) {
          if (moves) model.delete(one);
          model.add(one);
        }
        queue.remove(removed);
        model.delete(removed);
        expect(queue.size).toBe(model.size);
      }
      for (const one of model) {
        expect(queue.first).toBe(one);
        queue.remove(one);
      }
    }),
  );
});

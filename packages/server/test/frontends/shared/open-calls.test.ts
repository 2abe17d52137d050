import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { type OpenCall, OpenCalls } from '../../../src/frontends/shared/open-calls.js';

it('holds exactly the calls that were added and not removed, in any order', () => {
  fc.assert(
    fc.property(fc.array(fc.option(fc.nat(), { freq: 2 })), (steps) => {
      const open = new OpenCalls();
      const model: OpenCall[] = [];
      for (const pick of steps) {
        if (pick === null || model.length === 0) model.push(open.add(() => undefined));
        else open.remove(model.splice(pick % model.length, 1)[0]!);
        expect(open.size).toBe(model.length);
        expect(model.every((call) => open.all.includes(call))).toBe(true);
      }
    }),
  );
});

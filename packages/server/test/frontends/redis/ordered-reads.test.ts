import { KnownOwners } from '@cashe/client/commands';
import { encodeReply, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { readInOrder } from '../../../src/frontends/redis/ordered-reads.js';

const routing = { owners: new KnownOwners((slot) => slot), slotOf: (one) => one.charCodeAt(0) };
const key = fc.constantFrom('a1', 'a2', 'b1', 'b2', 'c1');

it('returns only replies that reads in order could have given, among writes', async () => {
  const keys = fc.array(key, { minLength: 1 });
  const property = fc.asyncProperty(
    fc.scheduler(),
    keys,
    fc.array(key),
    async (scheduler, reads, writes) => {
      const states = [{ a1: 0, a2: 0, b1: 0, b2: 0, c1: 0 }];
      const later = () => scheduler.schedule(Promise.resolve());
      for (const one of writes) {
        void later().then(() => states.push({ ...states.at(-1), [one]: states.length }));
      }
      // A key's value is its version.
      const replyTo = ({ commands: [args] }) =>
        encodeReply(
          args
            .slice(1)
            .map((one) => states.at(-1)[one])
            .join(' '),
          2,
        );
      const query = (units) => later().then(() => units.map(replyTo));
      const units = reads.map((one) => unitOf(['GET', one]));
      const replies = await scheduler.waitFor(readInOrder(units, routing, query));
      expect(replies.length).toBeGreaterThanOrEqual(
        writes.some((one) => reads.includes(one)) ? 1 : reads.length,
      );
      let time = 0;
      for (const [at, reply] of replies.entries()) {
        time = states.findIndex(
          (state, when) => when >= time && encodeReply(`${state[reads[at]]}`, 2) === reply,
        );
        expect(time).not.toBe(-1);
      }
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

// A clear must remove exactly the keys that existed when it began. Runs the real state machine with
// random writes between the clear's pages.
import {
  DecodedOp,
  decodeScanPage,
  encodeClearRange,
  opFor,
  provided,
  type ReadResult,
} from '@cashe/codec';
import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { Driver, setOp } from '../support/driver.js';
import { holds } from '../support/holds.js';
import { once } from '../support/scanning.js';

const key = fc
  .tuple(fc.constantFrom('a/', 'b/'), fc.nat(9))
  .map(([prefix, at]) => `${prefix}${at}`);
const keys = fc.array(key, { maxLength: 12 });

function portion(driver: Driver, before: number, start: Uint8Array): ReadResult {
  const op = opFor.clear('a/', encodeClearRange({ start, before: [before], slots: [], limit: 3 }));
  return once(() => {
    const result = driver.machine.read(DecodedOp.of(op), 0);
    return result.found ? result : undefined;
  });
}

it('removes existing keys and keeps those written meanwhile', () => {
  holds(
    fc.property(keys, fc.array(keys, { maxLength: 6 }), (there, written) => {
      const driver = new Driver();
      for (const name of there) driver.write([setOp(name, 'old')]);
      const expected = new Map(there.map((name) => [name, 'old']));
      for (const name of there) if (name.startsWith('a/')) expected.delete(name);
      let [before, start]: [number, Uint8Array | undefined] = [0, new Uint8Array(0)];
      for (let at = 0; start !== undefined; at++) {
        const { revision, value } = portion(driver, before, start);
        const page = decodeScanPage(value);
        // Other clients also write between the listing and the deletes.
        for (const name of written[at] ?? []) {
          driver.write([setOp(name, `new ${at}`)]);
          expected.set(name, `new ${at}`);
        }
        for (const found of page.keys) {
          const name = Buffer.from(found.key).toString();
          driver.write([provided(opFor.delete(name), { ifRevision: found.revision })]);
        }
        [before, start] = [revision, page.cursor];
      }
      const left = new Map(
        ['a/', 'b/'].flatMap((prefix) =>
          Array.from({ length: 10 }, (_, at) => `${prefix}${at}`).flatMap((name) => {
            const value = driver.get(name);
            return value === undefined ? [] : [[name, value] as const];
          }),
        ),
      );
      expect(new Map([...left].sort())).toEqual(new Map([...expected].sort()));
    }),
  );
});

import { Code, compareBytes, decodeScanPage, encodeScanPage, KeyGroups, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  decodeClearCursor,
  encodeClearCursor,
} from '../../../src/frontends/shared/compat/clear-cursor.js';
import { HashRoutedCalls } from '../../../src/frontends/shared/compat/hash-routed-calls.js';
import { clearResult } from '../../../src/frontends/shared/compat/hash-routed-clears.js';
import { encodeReads } from '../../../src/frontends/shared/compat/read-relay.js';

it('serves a read only after the responses to the writes before it', () => {
  const calls = {
    hello: () => ({ keyGroups: KeyGroups.parse('a:*') }),
    write: (_batch, _origin, done) => done({ code: Code.OK }),
    read: (_batch, _origin, done) => done({ code: Code.OK, results: [] }),
  };
  const routed = new HashRoutedCalls({ calls, repeatsEarlyReads: true });
  const read = { group: 1, session: 7, afterSequence: 5, ops: encodeReads([opFor.get('k')]) };
  const codes = [];
  for (const sequence of [4, 5]) {
    routed.write({ group: 1, session: 7, sequence, firstOutstanding: 4 }, {}, () => {});
    routed.read(read, {}, ({ code }) => codes.push(code));
  }
  expect(codes).toEqual([Code.RETRY, Code.OK]);
});

describe('the cursor of a clear', () => {
  const cursorOf = (before: number, key: Uint8Array) =>
    encodeClearCursor({ starts: [{ before, first: 0, end: 1024 }], key });

  it('sorts by the later start, and then by key', () => {
    const cursors = fc.tuple(fc.oneof(fc.nat(2), fc.maxSafeNat()), fc.uint8Array());
    void fc.assert(
      fc.property(cursors, cursors, (one, other) => {
        const order = compareBytes(cursorOf(...one), cursorOf(...other));
        expect(Math.sign(order)).toBe(
          Math.sign(other[0] - one[0] || compareBytes(one[1], other[1])),
        );
        const { starts, key } = decodeClearCursor(cursorOf(...one));
        expect([starts[0].before, Uint8Array.from(key)]).toEqual(one);
      }),
    );
  });

  it('is not read beyond its end if it is damaged', () => {
    void fc.assert(
      fc.property(fc.nat(18), fc.uint8Array(), (length, rest) => {
        const bytes = Buffer.concat([cursorOf(1, rest).subarray(0, length), rest]);
        expect(() => decodeClearCursor(bytes)).not.toThrow();
      }),
    );
  });

  /** Begins a clear while group 1 hands half of its slots to group 2, unknown to the node. */
  function begin(slotsOfTarget: number[], rest = { cursor: Buffer.from('k5') }) {
    const pageOf = (group: number) => {
      const slots = group === 1 ? [512, 1, 1024, 2] : slotsOfTarget;
      return {
        found: true,
        revision: 10 * group,
        value: encodeScanPage({ keys: [], slots, ...rest }),
      };
    };
    const ports = { group: 1, shards: { shardOf: () => 1 }, read: async (group) => pageOf(group) };
    return clearResult({ op: opFor.clear('k') }, pageOf(1), ports);
  }

  it('includes the target of a running split', async () => {
    const { cursor } = decodeScanPage((await begin([512, 1, 1024, 2])).value);
    expect(decodeClearCursor(cursor).starts).toEqual([
      { before: 10, first: 0, end: 512 },
      { before: 20, first: 512, end: 1024 },
    ]);
  });

  it('is not made for a complete page, since a second one could list newer keys', async () => {
    expect(decodeScanPage((await begin([512, 1, 1024, 2], {})).value).cursor).toBeUndefined();
  });

  it('is not made while a slot has no owner', async () => {
    expect(await begin([1024, 1])).toBeUndefined();
  });
});

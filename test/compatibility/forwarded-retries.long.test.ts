// A session knows a retry by the CRC of its batch. A node logs its commands with blanks while it
// leads, and fills those in when it retries at another leader, which may run another release.
import { crc32 } from 'node:zlib';
import { blankFor, fillBlanks, OpsEncoder, omittedBytesOf, opFor, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { builtRelease, packageOf, previousRelease } from './releases.js';

it('the previous release reads a forwarded batch, and finds the CRC that was logged', () => {
  const old = packageOf(builtRelease(previousRelease), '@cashe/codec');
  const requests = [3, 1100, 300_000].map((size) => {
    const units = [unitOf(['APPEND', 'key', 'x'.repeat(size)])];
    return { database: 0, protocol: 2, units, scripts: [], suppliesScripts: true };
  });
  const encoder = new OpsEncoder();
  let omittedBytes = 0;
  for (const request of requests) {
    encoder.add(opFor.execute('key', blankFor(request)));
    omittedBytes += omittedBytesOf(blankFor(request), request);
  }
  const own = encoder.finish(Buffer.from('a nonce!'));
  const logged = crc32(own);
  const { ops } = fillBlanks({ ops: own, requests, omittedBytes }, crc32);
  const decoded = old.decodeOps(ops, { kind: 'write', limits: old.wholeEntryLimitsMax });
  expect(decoded.ops.map(({ value }) => old.decodeCommandRequest(value))).toEqual(requests);
  expect(crc32(ops)).toBe(logged);
}, 600_000);

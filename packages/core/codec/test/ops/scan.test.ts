import { decodeScanPage, encodeScanPage, mergeScanPages, type ScannedKey } from '@cashe/codec';
import { ScanResponse } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { bytes, key, uint64 } from '../support/arbitraries.js';
import { holds } from '../support/holds.js';
import { hex } from '../support/raw.js';

const shown = fc.record({
  key,
  isFolder: fc.boolean(),
  value: bytes,
  revision: uint64,
  version: uint64,
  ttlMs: fc.option(uint64, { nil: undefined }),
});
const page = fc.record({ keys: fc.array(shown), cursor: fc.option(key, { nil: undefined }) });

const utf8 = (text: string): Uint8Array => Buffer.from(text);

describe('a scan page', () => {
  it('encodes and decodes like generated code', () => {
    holds(
      fc.property(page, ({ cursor, keys }) => {
        const ours = {
          keys: keys.map((one) => ({ ...one, key: utf8(one.key) })),
          cursor: cursor === undefined ? undefined : utf8(cursor),
        };
        const expected = ScanResponse.encode(ScanResponse.fromPartial({ keys, cursor })).finish();
        expect(hex(encodeScanPage(ours))).toBe(hex(expected));
        const decoded = decodeScanPage(expected);
        expect(hex(encodeScanPage(decoded))).toBe(hex(expected));
        expect(decoded.keys.map(({ ttlMs }) => ttlMs)).toEqual(keys.map(({ ttlMs }) => ttlMs));
      }),
      { numRuns: 200 },
    );
  });
});

describe('merged pages of several shards', () => {
  const nothing = { value: new Uint8Array(0), revision: 0, version: 0, ttlMs: undefined };
  const folder = (name: string): ScannedKey => ({ ...nothing, key: utf8(name), isFolder: true });

  it.each([
    ['a/', 'a/x', 'a0'],
    ['a\u{d7ff}', 'a\u{d7ff}x', 'a\u{e000}'],
    ['a\u{10ffff}', 'a\u{10ffff}x', 'b'],
    ['\u{10ffff}', '\u{10ffff}x', undefined],
    ['a/', 'b/', 'b/'],
  ])('show folder %j once, also when one ends at %j', (name, cursor, next) => {
    const one = { keys: [folder(name)], cursor: undefined };
    const other = { keys: [], cursor: utf8(cursor) };
    const page = mergeScanPages([one, other, one], 0);
    expect(page.keys).toEqual([folder(name)]);
    expect(page.cursor && Buffer.from(page.cursor).toString()).toBe(next);
  });
});

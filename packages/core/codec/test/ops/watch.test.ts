import {
  type ChangeKind,
  decodeChangesQuery,
  decodeWatchPart,
  encodeWatchPart,
  encodeWatchQuery,
  type GapReason,
  opFor,
  positionsIn,
  positionsText,
} from '@cashe/codec';
import {
  ChangeKind as GeneratedKind,
  GapReason as GeneratedReason,
  WatchRequest,
  WatchResponse,
} from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { bytes, key, text, uint32, uint64 } from '../support/arbitraries.js';
import { holds } from '../support/holds.js';
import { hex } from '../support/raw.js';

const kinds = {
  set: 'SET',
  delete: 'DELETE',
  expire: 'EXPIRE',
  evict: 'EVICT',
  clear: 'CLEAR',
  invalidate: 'INVALIDATE',
} as const;
const position = fc.record({ group: uint32, revision: fc.integer({ min: 1 }), ordinal: uint32 });
const change = fc.record({
  kind: fc.constantFrom(...(Object.keys(kinds) as ChangeKind[])),
  key,
  value: bytes,
  revision: uint64,
  ordinal: uint32,
  version: uint64,
  ttlMs: fc.option(uint64, { nil: undefined }),
  previousRevision: uint64,
  previousValue: fc.option(bytes, { nil: undefined }),
});
const gap = fc.record({
  group: uint32,
  reason: fc.constantFrom<GapReason>('compacted', 'overflow'),
});
const part = fc.record({
  changes: fc.array(change, { maxLength: 5 }),
  positions: fc.array(position, { maxLength: 3 }),
  gap: fc.option(gap, { nil: undefined }),
});

describe('a watch message', () => {
  it('encodes and decodes like generated code', () => {
    holds(
      fc.property(part, ({ changes, gap: missed, positions }) => {
        const expected = WatchResponse.encode({
          changes: changes.map((one) => ({ ...one, kind: GeneratedKind[kinds[one.kind]] })),
          positions,
          gap: missed && {
            group: missed.group,
            reason: GeneratedReason[missed.reason === 'compacted' ? 'COMPACTED' : 'OVERFLOW'],
          },
        }).finish();
        const ours = changes.map((one) => ({ ...one, key: Buffer.from(one.key) }));
        const encoded = encodeWatchPart({ changes: ours, positions, gap: missed });
        expect(hex(encoded)).toBe(hex(expected));
        const decoded = decodeWatchPart(expected);
        expect(hex(encodeWatchPart(decoded))).toBe(hex(expected));
        expect(decoded.gap).toEqual(missed);
      }),
      { numRuns: 200 },
    );
  });

  it('treats an unknown change kind as a delete', () => {
    const changes = [{ ...WatchResponse.fromPartial({ changes: [{ key: 'a' }] }).changes[0]! }];
    const newer = WatchResponse.encode({
      changes: changes.map((one) => ({ ...one, kind: 99 as GeneratedKind })),
      positions: [],
      gap: undefined,
    }).finish();
    expect(decodeWatchPart(newer).changes[0]?.kind).toBe('delete');
  });
});

describe('a watch query', () => {
  const range = { start: text, end: text, previousValues: fc.boolean() };

  it('encodes like generated code', () => {
    const query = fc.record({
      ...range,
      isKey: fc.boolean(),
      prefix: text,
      positions: fc.array(position, { maxLength: 3 }),
      clusterId: text,
    });
    holds(
      fc.property(query, ({ isKey, prefix, ...rest }) => {
        const named = isKey ? { key: prefix, prefix: '' } : { key: '', prefix };
        const expected = WatchRequest.encode({ ...named, ...rest }).finish();
        expect(hex(encodeWatchQuery({ isKey, prefix, ...rest }))).toBe(hex(expected));
      }),
      { numRuns: 100 },
    );
  });

  it('round-trips through the value of its op', () => {
    const after = fc.record({ revision: fc.integer({ min: 1 }), ordinal: uint32 });
    const query = fc.record({
      ...range,
      isKey: fc.boolean(),
      after: fc.option(after, { nil: undefined }),
      waitMs: uint32,
      keep: fc.boolean(),
    });
    holds(
      fc.property(query, (requested) => {
        expect(decodeChangesQuery(opFor.changes('p', requested).value)).toEqual(requested);
      }),
      { numRuns: 100 },
    );
  });
});

describe('resume tokens', () => {
  it('round-trip', () => {
    holds(
      fc.property(fc.array(position, { minLength: 1, maxLength: 4 }), (positions) => {
        expect(positionsIn(positionsText(positions))).toEqual(positions);
      }),
      { numRuns: 100 },
    );
  });

  it.each(['', '1', '1.2', '0.0.0', '1.2.3_', '1.2.3.4', 'a.1.0', '0.9007199254740993.0'])(
    'reject %j',
    (word) => {
      expect(positionsIn(word)).toBeUndefined();
    },
  );
});

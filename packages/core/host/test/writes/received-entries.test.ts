import { decodeForApply } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { settingEntry } from '../../../../server/test/support/entries.js';
import {
  DecodedEntries,
  type ReceivedEntry,
  takeDecoded,
} from '../../src/writes/received-entries.js';

function received(index: number, valueBytes: number): ReceivedEntry {
  const data = settingEntry(valueBytes);
  return { term: 1, index, kind: 'normal', data, decoded: decodeForApply(data) };
}

describe('the decoded form of received entries', () => {
  it('is returned only once', () => {
    const entry = received(1, 10);
    new DecodedEntries().keep([entry]);
    expect(takeDecoded(entry)?.ops[0]?.[0]?.key).toBe('key');
    expect(takeDecoded(entry)).toBeUndefined();
    expect(takeDecoded({ term: 1, index: 2, kind: 'noop', data: entry.data })).toBeUndefined();
  });

  it('is kept only for the newest entries, however large the backlog', () => {
    const kept = new DecodedEntries();
    const entries = Array.from({ length: 3_000 }, (_, at) => received(at + 1, 6_400));
    for (const entry of entries) kept.keep([entry]);
    const decoded = entries.map((entry) => entry.decoded !== undefined);
    const count = decoded.filter(Boolean).length;
    expect(count).toBeGreaterThan(600);
    expect(count).toBeLessThan(700);
    expect(decoded.indexOf(true)).toBe(decoded.lastIndexOf(false) + 1);
  });
});

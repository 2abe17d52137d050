// The cache limits must fit the memory budget that each node reported.
import { initialSettings } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { memoryBudgetError } from '../../src/index.js';

const settings = { ...initialSettings, bytesMax: 1_000_000 };

describe('cache limits and node memory', () => {
  it('must fit every reported budget; the first node too small is named', () => {
    const rooms = [
      { nodeId: 'silent', roomBytes: 0 },
      { nodeId: 'large', roomBytes: 1_000_000 },
    ];
    expect(memoryBudgetError(settings, rooms)).toBeUndefined();
    expect(memoryBudgetError(settings, [...rooms, { nodeId: 'small', roomBytes: 999_999 }])).toBe(
      'cache.max_bytes is 1000000; the memory budget of node small is only 999999',
    );
  });

  it('allow for the real size of small entries if the overhead is set low', () => {
    const before = { ...settings, entryBytes: 0 };
    const room = [{ nodeId: 'n', roomBytes: 1_500_000 }];
    expect(memoryBudgetError(before, room)).toBe(
      'cache.max_bytes is 1000000, but small entries can use 1553824 bytes unless ' +
        'cache.entry_bytes is 72; the memory budget of node n is only 1500000',
    );
    expect(memoryBudgetError({ ...before, entriesMax: 10_000 }, room)).toBeUndefined();
  });
});

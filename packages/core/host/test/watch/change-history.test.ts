import { describe, expect, it } from '@jest/globals';
import { ChangeHistory, RECALLED_CHANGES_MAX } from '../../src/watch/change-history.js';

const head = { revision: 1, ordinal: 0 };
const key = Uint8Array.of(97);
const watcher = { principal: 'watcher', address: '' };

function recalling(): ChangeHistory {
  const history = new ChangeHistory(2 ** 30);
  history.recall(head);
  return history;
}

function change(history: ChangeHistory, times: number): void {
  const set = { kind: 'set', key, value: key, version: 1, ttlMs: undefined, ordinal: 0 } as const;
  for (let revision = 1; revision <= times; revision++) {
    if (history.wants({ bytes: key, keyStart: 0, keyEnd: 1 }) === 'nothing') continue;
    history.changed({ revision, previousRevision: 0, previousValue: undefined, ...set });
  }
}

const lengths = ({ feeds }: ChangeHistory): number[] => Array.from(feeds, ({ length }) => length);

it('holds one change at a time that is larger than the whole history', () => {
  const history = new ChangeHistory(4 * 2 ** 20);
  const range = { prefix: 'a', isKey: true, start: '', end: '', previousValues: true };
  history.feedOf(range, watcher, head);
  const value = new Uint8Array(5 * 2 ** 20);
  for (const revision of [2, 3]) {
    history.wants({ bytes: key, keyStart: 0, keyEnd: 1 });
    history.changed({ kind: 'set', key, value, previousValue: value, revision, ordinal: 0 });
    const [{ changes }] = history.feeds;
    expect(changes.map((one) => one.revision)).toEqual([revision]);
  }
});

it('makes room for a very large change after smaller ones', () => {
  const history = new ChangeHistory(16 * 2 ** 20);
  history.feedOf({ prefix: 'a', isKey: true, start: '', end: '' }, watcher, head);
  for (const [at, mebibytes] of [1, 1, 1, 1, 1, 1, 16].entries()) {
    const value = new Uint8Array(mebibytes * 2 ** 20);
    history.wants({ bytes: key, keyStart: 0, keyEnd: 1 });
    history.changed({ kind: 'set', key, value, revision: at + 2, ordinal: 0 });
  }
  const [{ changes }] = history.feeds;
  expect(changes.at(-1)?.revision).toBe(8);
});

describe('the change history rebuilt at startup', () => {
  it('covers only the end of the log, however many changes it had', () => {
    const history = recalling();
    change(history, RECALLED_CHANGES_MAX + 100);
    expect(lengths(history)).toEqual([RECALLED_CHANGES_MAX]);
  });

  it('is dropped after many new changes', () => {
    const history = recalling();
    history.recalled(0);
    change(history, RECALLED_CHANGES_MAX);
    expect(history.isEmpty).toBe(false);
    change(history, 1);
    expect([history.isEmpty, history.bytes]).toEqual([true, 0]);
  });

  it.each(['', 'a'])('is kept for a client that has watched the prefix "%s" by then', (prefix) => {
    const history = recalling();
    change(history, 5);
    history.recalled(0);
    const range = { prefix, isKey: false, start: '', end: '', previousValues: true };
    history.feedOf(range, watcher, head);
    change(history, RECALLED_CHANGES_MAX + 1);
    expect(lengths(history)).toEqual([RECALLED_CHANGES_MAX + 6]);
  });
});

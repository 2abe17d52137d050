// Tests how a chaos run evaluates its observations, using small synthetic histories.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { History } from '@cashe/simulator';
import { afterEach, describe, expect, it } from '@jest/globals';
import { Availability } from '../src/check/availability.js';
import { checkHistory } from '../src/check/check-history.js';
import { ttlSlackMs, withTtlBounds } from '../src/check/ttl-bounds.js';
import { parseChaosCommand } from '../src/run/options.js';
import { readHistory, writeHistory } from '../src/run/run-files.js';

function staleRead(): History {
  const history = new History();
  const set = (value: string, ms: number, revision: number): void => {
    const id = history.begin({ client: 'a', key: 'k', kind: 'set', value, ms });
    history.end(id, { ms: ms + 1, outcome: 'ok', result: { revision } });
  };
  set('old', 0, 1);
  set('new', 10, 2);
  const id = history.begin({ client: 'b', key: 'k', kind: 'get', ms: 20 });
  history.end(id, { ms: 21, outcome: 'ok', result: { value: 'old', revision: 1, version: 1 } });
  return history;
}

function leased(outcome: 'ok' | 'unknown'): History {
  const history = new History();
  const ttl = { minMs: 100, maxMs: Number.POSITIVE_INFINITY };
  const id = history.begin({ client: 'a', key: 'k', kind: 'set', value: 'v', ms: 1_000, ttl });
  history.end(id, { ms: 1_010, outcome, result: { revision: 1 } });
  return history;
}

describe('the outcome', () => {
  it('reports a stale read along with other violations', () => {
    const { kind, violations } = checkHistory(staleRead().ops, ['a node ended']);
    expect(kind).toBe('violation');
    expect(violations).toEqual(expect.arrayContaining(['a node ended']));
    expect(violations.join()).toContain('k is not linearizable');
  });

  it('is "survived" when there is no violation', () => {
    const ops = staleRead().ops.slice(0, 2);
    expect(checkHistory(ops, [])).toEqual({ kind: 'survived', violations: [], unchecked: [] });
  });
});

describe('a history file', () => {
  const dir = mkdtempSync(join(tmpdir(), 'cashe-history-'));
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  it('gives the same outcome when it is read back', async () => {
    await writeHistory(dir, staleRead().ops);
    const ops = await readHistory(dir);
    expect(checkHistory(ops, [])).toEqual(checkHistory(staleRead().ops, []));
  });
});

describe('the latest expiry of a TTL', () => {
  const maxMs = (history: History, restarts: { fromMs: number; toMs: number }[]): number =>
    withTtlBounds(history.ops, restarts)[0]?.ttl?.maxMs ?? Number.NaN;

  it('is the TTL plus slack after the set', () => {
    expect(maxMs(leased('ok'), [])).toBe(100 + ttlSlackMs);
    expect(maxMs(leased('ok'), [{ fromMs: 0, toMs: 900 }])).toBe(100 + ttlSlackMs);
  });

  it('is extended by every period in which TTLs may have restarted', () => {
    const restart = { fromMs: 1_050, toMs: 3_000 };
    expect(maxMs(leased('ok'), [restart])).toBe(1_990 + 100 + ttlSlackMs);
    const second = { fromMs: 5_000, toMs: 6_000 };
    expect(maxMs(leased('ok'), [restart, second])).toBe(4_990 + 100 + ttlSlackMs);
    const tooLate = { fromMs: 9_000, toMs: 9_500 };
    expect(maxMs(leased('ok'), [restart, tooLate])).toBe(1_990 + 100 + ttlSlackMs);
  });
});

describe('availability', () => {
  it('attributes the longest write gap to every phase it overlaps', () => {
    const availability = new Availability('calm', 0);
    availability.acknowledged(10);
    availability.enter('kill');
    availability.acknowledged(500);
    availability.acknowledged(600);
    availability.enter('calm');
    availability.acknowledged(620);
    availability.acknowledged(650);
    expect([...availability.longestMs]).toEqual([
      ['calm', 490],
      ['kill', 490],
    ]);
  });
});

describe('the command line', () => {
  it('defaults to 5 minutes and a random seed', () => {
    expect(parseChaosCommand([])).toMatchObject({ kind: 'run', run: { totalMs: 300_000 } });
    expect(parseChaosCommand(['--minutes', '2', '--seed', '9'])).toMatchObject({
      run: { totalMs: 120_000, seed: 9, parts: ['joins', 'moves', 'faults', 'steady', 'greedy'] },
    });
    const short = ['--ci', '--keys', '7', '--parts', 'joins,steady', '--steady-minutes', '3'];
    expect(parseChaosCommand(short)).toMatchObject({
      run: { keys: 7, steadyMs: 180_000, totalMs: 1, parts: ['joins', 'steady'] },
    });
    expect(() => parseChaosCommand(['--parts', 'join'])).toThrow(
      'joins, moves, faults, steady, greedy',
    );
    expect(parseChaosCommand(['--check', 'x'])).toEqual({ kind: 'check', dir: 'x' });
    expect(() => parseChaosCommand(['--minutes', '0'])).toThrow('--minutes');
    expect(() => parseChaosCommand(['--sed', '1'])).toThrow('--sed');
  });
});

import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { HistoryOp } from '../../src/checker/history.js';
import { checkLinearizability } from '../../src/checker/linearizability.js';
import { execute, randomOf } from './support/atomic-map.js';
import { isLinearizable } from './support/brute-force.js';
import {
  type Given,
  get,
  has,
  historyOf,
  lostSet,
  rejectedSet,
  remove,
  set,
} from './support/given.js';

const ttl = { minMs: 10, maxMs: 12 };
const never = Number.POSITIVE_INFINITY;

describe('the linearizability checker accepts', () => {
  const accepted: readonly (readonly [string, readonly Given[]])[] = [
    ['an empty history', []],
    [
      'a read of either order of two concurrent sets',
      [set('1', 0, 9), set('2', 1, 8), get('1', 10, 11)],
    ],
    [
      'a read during a set that sees it, and one after that',
      [set('1', 0, 9), get('1', 1, 2), get('1', 3, 4)],
    ],
    ['a set of unknown outcome that never happened', [lostSet('1', 0), get(undefined, 1, 2)]],
    [
      'a set of unknown outcome that shows up late, over another value',
      [lostSet('1', 0), set('2', 1, 2), get('2', 3, 4), get('1', 5, 6)],
    ],
    [
      'a set of unknown outcome seen only by has',
      [lostSet('1', 0), has(true, 1, 2), get('1', 3, 4)],
    ],
    [
      'a delete of unknown outcome',
      [set('1', 0, 1), remove(2, never), get('1', 3, 4), has(false, 5, 6)],
    ],
    ['a delete that found what a lost set wrote', [lostSet('1', 0), remove(1, 2, { found: true })]],
    [
      'a has that can have seen but one of two lost sets',
      [lostSet('1', 0), lostSet('2', 1), has(true, 2, 3), remove(4, 5), get('1', 6, 7)],
    ],
    ['a write that was rejected and is never seen', [rejectedSet('1', 0, 1), get(undefined, 2, 3)]],
    [
      'a key that disappears between its earliest and latest expiry, not seen to return',
      [set('1', 0, 5, { ttl }), get('1', 11, 12), get(undefined, 13, 14), has(false, 15, 16)],
    ],
    ['an overwritten TTL', [set('1', 0, 1, { ttl }), set('2', 2, 3), get('2', 30, 31)]],
    [
      'a TTL without a latest expiry',
      [set('1', 0, 1, { ttl: { minMs: 5, maxMs: never } }), get('1', 99, 100)],
    ],
    [
      'the expiry of a set of unknown outcome that nobody saw, over another value',
      [lostSet('1', 0, ttl), set('2', 1, 2), get('2', 3, 4), get(undefined, 20, 21)],
    ],
    [
      'the expiry of a set of unknown outcome',
      [lostSet('1', 0, ttl), get('1', 50, 51), get(undefined, 52, 53)],
    ],
  ];
  it.each(accepted)('%s', (_name, given) => {
    expect(checkLinearizability(historyOf(...given))).toEqual({ kind: 'linearizable' });
  });
});

describe('the linearizability checker rejects', () => {
  const rejected: readonly (readonly [string, readonly Given[]])[] = [
    ['a stale read', [set('1', 0, 1), set('2', 2, 3), get('1', 4, 5)]],
    ['a lost update', [set('1', 0, 1), get(undefined, 2, 3)]],
    ['a value that went back', [set('1', 0, 9), get('1', 1, 2), get(undefined, 3, 4)]],
    [
      'two readers that saw two orders',
      [set('1', 0, 9), set('2', 1, 10), get('1', 11, 12), get('2', 13, 14)],
    ],
    ['a rejected write that shows up', [rejectedSet('1', 0, 1), get('1', 2, 3)]],
    ['a value that nobody wrote', [set('1', 0, 1), get('7', 2, 3)]],
    ['a read before the call of its set', [get('1', 0, 1), set('1', 2, 3)]],
    [
      'a set of unknown outcome that took effect twice',
      [lostSet('1', 0), get('1', 1, 2), set('2', 3, 4), get('2', 5, 6), get('1', 7, 8)],
    ],
    [
      'one delete of unknown outcome for two removals',
      [remove(0, never), set('1', 1, 2), has(false, 3, 4), set('2', 5, 6), has(false, 7, 8)],
    ],
    ['a resurrected key', [set('1', 0, 1), remove(2, 3), has(true, 4, 5)]],
    ['a delete that missed a key', [set('1', 0, 1), remove(2, 3, { found: false })]],
    ['a key that expired early', [set('1', 0, 1, { ttl }), get(undefined, 2, 9)]],
    ['a key that is readable after its latest expiry', [set('1', 0, 1, { ttl }), get('1', 14, 15)]],
    [
      'a key that came back after its expiry',
      [set('1', 0, 9, { ttl }), get(undefined, 12, 13), get('1', 14, 15)],
    ],
    [
      'the expiry of a value that was overwritten',
      [set('1', 0, 1, { ttl }), set('2', 2, 3), get(undefined, 30, 31)],
    ],
  ];
  it.each(rejected)('%s', (_name, given) => {
    expect(checkLinearizability(historyOf(...given)).kind).toBe('violation');
  });

  it('one bad key among others, with a small counterexample and its cause', () => {
    const noise = Array.from({ length: 40 }, (_, i) => [
      set(`n${i}`, 10 * i, 10 * i + 3),
      get(`n${i}`, 10 * i + 4, 10 * i + 5),
      { ...set(`m${i}`, 10 * i + 1, 10 * i + 3), key: 'other' },
    ]).flat();
    const bad = [rejectedSet('bad', 17, 18), get('bad', 206, 207)];
    const result = checkLinearizability(historyOf(...noise, ...bad));
    expect(result).toMatchObject({ kind: 'violation', key: 'k' });
    const text = result.kind === 'violation' ? result.text : '';
    expect(text.split('\n')).toEqual([
      'k is not linearizable:',
      '[12,13] 17-18 ms c120: set k=bad → not committed',
      expect.stringMatching(/^\[\d+,\d+\] 206-207 ms c121: get k → bad$/),
      'bad was reported as not committed to c120',
    ]);
  });

  it('a stale read, reporting the two relevant sets and no later op', () => {
    const early = [set('a', 0, 1), get('a', 2, 3), has(true, 4, 5)];
    const stale = [set('b', 6, 7), get('b', 8, 9), set('c', 10, 11), get('b', 12, 13)];
    const result = checkLinearizability(historyOf(...early, ...stale, get('b', 14, 15)));
    const ops = result.kind === 'violation' ? result.ops : [];
    expect(ops.map(({ kind, callMs }) => `${kind} ${callMs}`)).toEqual([
      'set 6',
      'set 10',
      'get 12',
    ]);
  });
});

describe('the linearizability checker', () => {
  it('is inconclusive when it reaches its state limit', () => {
    const sets = Array.from({ length: 12 }, (_, i) => set(`${i}`, i, 100 + i));
    const ops = historyOf(...sets, get('0', 200, 201), get('1', 202, 203));
    expect(checkLinearizability(ops, { configsMax: 50, windowSearchesMax: 50 })).toEqual({
      kind: 'inconclusive',
      keys: ['k'],
    });
    expect(checkLinearizability(ops).kind).toBe('violation');
  });

  it('needs few states for a history with little concurrency', () => {
    const ops = execute({ keys: 50, clients: 40, ops: 2_000 }, randomOf(1));
    const limits = { configsMax: 200, windowSearchesMax: 0 };
    expect(checkLinearizability(ops, limits)).toEqual({ kind: 'linearizable' });
  });

  it('saves a delete with unknown outcome when an expiry explains a miss', () => {
    const ops = execute({ keys: 2, clients: 6, ops: 40 }, randomOf(2054063986));
    expect(checkLinearizability(ops)).toEqual({ kind: 'linearizable' });
  });

  it('accepts every history of an atomic map', () => {
    const run = fc.record({
      keys: fc.integer({ min: 1, max: 3 }),
      clients: fc.integer({ min: 1, max: 8 }),
      ops: fc.integer({ min: 1, max: 150 }),
      seed: fc.integer(),
    });
    fc.assert(
      fc.property(run, ({ seed, ...workload }) => {
        const ops = execute(workload, randomOf(seed));
        expect(checkLinearizability(ops)).toEqual({ kind: 'linearizable' });
      }),
      { numRuns: 300 },
    );
  });

  // A history with a corrupted read is often still linearizable, so brute force provides the
  // expected result. Both results must occur often, or the comparison would prove nothing.
  it('agrees with brute force on short histories with one corrupted read', () => {
    const rejections = { linearizable: 0, violation: 0, inconclusive: 0 };
    for (let seed = 0; seed < 3_000; seed += 1) {
      const random = randomOf(seed);
      const ops = corrupted(execute({ keys: 1, clients: 3, ops: 6 }, random), random);
      const { kind } = checkLinearizability(spread(ops));
      rejections[kind] += 1;
      if ((kind === 'linearizable') !== isLinearizable(spread(ops))) {
        throw new Error(`${kind}: seed ${seed}`);
      }
    }
    expect(Math.min(rejections.linearizable, rejections.violation)).toBeGreaterThan(300);
    expect(rejections.inconclusive).toBe(0);
  });
});

/** Changes the result of one read, if the history has any. */
function corrupted(ops: readonly HistoryOp[], random: () => number): readonly HistoryOp[] {
  const reads = ops.filter(({ result }) => result !== undefined);
  const victim = reads[Math.floor(random() * reads.length)];
  const values = [undefined, ...ops.flatMap(({ value }) => (value === undefined ? [] : [value]))];
  const value = values[Math.floor(random() * values.length)];
  return ops.map((op): HistoryOp => {
    if (op !== victim || op.kind === 'set') return op;
    const result = op.kind === 'get' ? { value } : { found: op.result?.found !== true };
    return { ...op, result };
  });
}

/** Gives all events distinct times, so that there are no ties. */
function spread(ops: readonly HistoryOp[]): readonly HistoryOp[] {
  return ops.map((op) => ({
    ...op,
    ttl: op.ttl && { minMs: op.ttl.minMs + 0.5, maxMs: op.ttl.maxMs + 0.75 },
    callMs: op.callMs + op.callOrder / 1_000,
    returnMs: op.returnMs === undefined ? undefined : op.returnMs + (op.returnOrder ?? 0) / 1_000,
  }));
}

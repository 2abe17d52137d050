// A watcher with current values comes and goes, reads slowly and runs out of memory, while keys
// change and shards split, merge and forget their history. No key may go back to an older state,
// and from each marker on, the watcher's copy must miss nothing.
import assert from 'node:assert/strict';
import { expect, it } from '@jest/globals';
import { SeededRandom, VirtualTime } from '../../../../../tools/simulator/test/support/time.js';
import { Quotas } from '../../src/access/quotas.js';
import { ModelShards } from '../support/model-shards.js';
import { Watcher } from '../support/watcher.js';

const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
const SEEDS = 150;

/** Applies the responses as `kv.proto` says. A key's state is the number of its changes. */
function follower(shards, watched, reached) {
  const latest = new Map();
  const state = { copy: undefined, isComplete: false, begunAt: undefined };
  state.onPart = ({ changes, gap, phase, positions }) => {
    assert(gap === undefined || phase === 'begin', 'no values follow a gap');
    if (phase === 'begin') {
      if (state.copy && !state.isComplete) reached.add(gap ? 'gap in values' : 'broken values');
      if (state.isComplete && gap) reached.add('gap in changes');
      Object.assign(state, { copy: new Map(), isComplete: false, begunAt: new Map(shards.counts) });
    }
    assert.equal(phase === 'changes', state.isComplete);
    for (const { key: bytes, kind, version } of changes) {
      const key = Buffer.from(bytes).toString();
      assert(watched.includes(key), `${key} is not watched`);
      assert(version >= (latest.get(key) ?? 0), `${key} went back to ${version}`);
      if (state.isComplete && state.copy.has(key)) assert.equal(version, state.copy.get(key) + 1);
      if (!state.isComplete && positions.length > 0) reached.add(`${kind} in values`);
      if (positions.length === 0 && shards.isResharding) reached.add('page in migration');
      latest.set(key, version);
      state.copy.set(key, version);
    }
    if (phase !== 'complete') return;
    state.isComplete = true;
    for (const key of watched) {
      const begunAt = state.begunAt.get(key);
      if (state.copy.has(key)) assert(state.copy.get(key) >= begunAt, `${key} is outdated`);
      else assert(shards.wasAbsentSince(key, begunAt), `${key} is missing`);
    }
  };
  return state;
}

function run(seed, isKey, reached) {
  const random = new SeededRandom(seed);
  const time = new VirtualTime();
  const shards = new ModelShards(time, random, keys);
  for (const key of keys) if (random.chance(0.8)) shards.write(key);
  const watched = isKey ? [random.pick(keys)] : keys;
  const query = { prefix: isKey ? watched[0] : '', isKey, currentValues: true };
  const watcher = new Watcher({ time }, query);
  const state = follower(shards, watched, reached);
  watcher.onPart = state.onPart;
  watcher.acceptMs = random.pick([0, 10, 200]);
  // The smaller quota has room for a page or for a change, but not for both.
  const bytesMax = random.pick([100, 1e6]);
  watcher.unsent = new Quotas('untakenBytes', () => bytesMax);
  const latest = () => shards.histories.length - 1;
  let node = shards.node(0);
  const pass = (ms) => {
    const endMs = time.nowMs + ms;
    time.at(endMs, () => undefined);
    while (time.nowMs < endMs) time.step();
  };
  const connect = (lag) => {
    node = shards.node(Math.max(0, latest() - lag));
    watcher.start(node);
  };
  const learn = (news) => Object.assign(node, news).notify();
  const events = [
    [5, () => shards.reshard()],
    [8, () => shards.write(random.pick([...keys, ...watched]), random.pick(['set', 'delete']))],
    [12, () => pass(random.pick([1, 3, 10, 100]))],
    [1, () => shards.forget()],
    [2, () => learn({ applied: Math.min(latest(), node.applied + random.pick([1, 9])) })],
    [1, () => connect(random.pick([0, 0, 1, 2, 5, Infinity]))],
    [1, () => (random.chance(0.3) ? Object.assign(watcher, { isHeld: true }) : watcher.release())],
  ].flatMap(([weight, event]) => Array(weight * random.pick([1, 3])).fill(event));
  connect(0);
  for (let step = 0; step < 400; step++) random.pick(events)();
  watcher.release();
  connect(0);
  const isCurrent = (key) =>
    state.copy.has(key) ? state.copy.get(key) === shards.counts.get(key) : !shards.has(key);
  const isDone = () => state.isComplete && watched.every(isCurrent);
  for (let second = 0; second < 60 && !isDone(); second++) pass(1_000);
  expect(isDone()).toBe(true);
  watcher.stop();
  pass(1_000);
  expect(watcher.unsent.total).toBe(0);
}

it.each([
  ['one key', true],
  ['a range', false],
])('a watch of %s with current values never goes back, and misses nothing', (_, isKey) => {
  const reached = new Set();
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      run(seed, isKey, reached);
    } catch (error) {
      throw Object.assign(error, { message: `seed ${seed}: ${error.message}` });
    }
  }
  expect([...reached].sort()).toEqual([
    'broken values',
    'delete in values',
    'gap in changes',
    'gap in values',
    'page in migration',
    'set in values',
  ]);
});

it('sends no marker for a last page that a gap has overtaken', () => {
  const time = new VirtualTime();
  const shards = new ModelShards(time, new SeededRandom(1), ['a']);
  const watcher = new Watcher({ time }, { prefix: 'a', isKey: true, currentValues: true });
  const state = follower(shards, ['a'], new Set());
  Object.assign(watcher, { onPart: state.onPart, heldKey: 'a' });
  const runUntil = (holds) => {
    while (!holds() && time.nowMs < 60_000) time.step();
    expect(holds()).toBe(true);
  };
  shards.write('a');
  watcher.start(shards.node(0));
  runUntil(() => watcher.changes.length === 1);
  // The first change ends the waiting poll, so the watcher misses the second.
  shards.write('a');
  shards.write('a');
  for (let tries = 0; tries < 50; tries++) shards.forget();
  runUntil(() => watcher.gaps.length > 0);
  watcher.release();
  runUntil(() => state.isComplete);
  expect(state.copy.get('a')).toBe(3);
});

// A watcher comes and goes, on nodes whose meta group lags, while shards split and merge. The
// shards forget nothing, so it must get each change once, in order, and without a gap.
import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { SeededRandom, VirtualTime } from '../../../../../tools/simulator/test/support/time.js';
import { ModelShards } from '../support/model-shards.js';
import { Watcher } from '../support/watcher.js';

const keys = ['a', 'b', 'c', 'd'];

function run(seed, isKey) {
  const random = new SeededRandom(seed);
  const time = new VirtualTime();
  const shards = new ModelShards(time, random, keys);
  const watched = isKey ? [random.pick(keys)] : keys;
  const watcher = new Watcher({ time }, { prefix: isKey ? watched[0] : '', isKey });
  const latest = () => shards.histories.length - 1;
  let node = shards.node(0);
  let countsWhenReady = null;
  let mayHaveGap = false;
  const pass = (ms) => {
    const endMs = time.nowMs + ms;
    time.at(endMs, () => undefined);
    while (time.nowMs < endMs) time.step();
    if (watcher.parts > 0) countsWhenReady ??= new Map(shards.counts);
  };
  const connect = (lag) => {
    node = shards.node(Math.max(0, latest() - lag));
    // Before the first merge, a node cannot tell that it has missed a split, and reports a gap.
    const { hasMerged } = node.calls.slotHistory();
    mayHaveGap ||= !hasMerged && lag > 0 && watcher.parts > 0;
    watcher.start(node);
  };
  const learn = (news) => Object.assign(node, news).notify();
  const events = [
    [8, () => shards.reshard()],
    [6, () => shards.write(random.pick([...keys, ...watched]))],
    [6, () => pass(random.pick([1, 10, 300]))],
    [2, () => learn({ applied: Math.min(latest(), node.applied + random.pick([1, 9])) })],
    [1, () => learn({ reportedCount: shards.histories.at(-1).groups.count })],
    [1, () => connect(random.pick([0, 0, 1, 2, 5, Infinity]))],
    [1, () => random.chance(0.5) && watcher.stop()],
    [1, () => (random.chance(0.3) ? Object.assign(watcher, { isHeld: true }) : watcher.release())],
  ].flatMap(([weight, event]) => Array(weight * random.pick([1, 3])).fill(event));
  for (let step = 0; step < 300; step++) random.pick(events)();
  watcher.release();
  connect(0);
  const versionsOf = (key) =>
    watcher.changes.flatMap((one) => (one.key[0] === key.charCodeAt(0) ? one.version : []));
  const hasLatest = (key) => versionsOf(key).at(-1) === shards.counts.get(key);
  pass(1_000);
  for (const key of watched) shards.write(key);
  for (let second = 0; second < 60 && !watched.every(hasLatest); second++) pass(1_000);

  for (const key of watched) {
    const versions = versionsOf(key);
    const first = Math.min(versions[0] ?? Infinity, countsWhenReady.get(key) + 1);
    const length = shards.counts.get(key) - first + 1;
    expect(versions).toEqual(Array.from({ length }, (_, at) => first + at));
  }
  if (!mayHaveGap) expect(watcher.gaps).toEqual([]);
}

it.each([
  ['one key', true],
  ['a range', false],
])('a watch of %s gets each change once through splits, merges and reconnects', (_, isKey) => {
  void fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => run(seed, isKey)),
    { examples: [[16], [331], [2147483636]], numRuns: 100 },
  );
});

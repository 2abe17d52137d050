// Plans that are made while some shards have not reported the latest settings.
import { decodeShardBudgets, FORMAT_VERSION } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Budgets } from '../../src/placement/budgets.js';

const GROUPS = [1, 2, 3, 4];
const SHARE = 256;
const nodeWithout = (group) => GROUPS.filter((other) => other !== group);
const subsets = Array.from({ length: 14 }, (_, at) =>
  GROUPS.filter((n) => (at + 1) & (1 << (n - 1))),
);

/** Four nodes become three, so that a node's limits count as 1,024 slots instead of 768. */
function planAfterScaleIn(nodes, reporting, usedSlots) {
  let [revision, slotsPerNode] = [1, 768];
  const meta = {
    groups: () => ({
      count: 5,
      later: [],
      slots: Array.from({ length: 1024 }, (_, slot) => 1 + Math.floor(slot / SHARE)),
    }),
    nodes: () => [{ formatVersionMax: FORMAT_VERSION }],
    placement: () =>
      nodes.flatMap((groups, at) => groups.map((group) => ({ group, nodeUid: `${at}` }))),
    settings: () => ({ bytesMax: 2 ** 30, valueBytesMax: 1024, slotsPerNode }),
    settingsRevision: () => revision,
  };
  const idle = { coldAgeMs: 0, growthSlots: 0, pinnedSlots: 0, wantedSlots: 0 };
  const budgets = new Budgets({
    clock: { nowMs: () => 0 },
    reported: (group) => ({
      budgetSlots: 0,
      demand: { ...idle, warmSlots: usedSlots },
      settingsRevision: reporting.includes(group) ? revision : 1,
      receivedMs: 0,
      slots: SHARE,
      usedSlots,
    }),
  });
  budgets.next(meta, undefined, false);
  [revision, slotsPerNode] = [2, 1024];
  return decodeShardBudgets(budgets.next(meta, undefined, false).shardBudgets ?? '').budgets;
}

it.each([
  ['before the replicas move', GROUPS.map(nodeWithout)],
  ['while they move', [GROUPS, nodeWithout(1), nodeWithout(2), nodeWithout(3)]],
])('evicts no key of a scale-in for shards that report late, %s', (_, nodes) => {
  for (const reporting of subsets) {
    for (const usedSlots of [8, 200]) {
      const planned = [...planAfterScaleIn(nodes, reporting, usedSlots).values()];
      expect([reporting, planned.filter((budget) => budget < usedSlots)]).toEqual([reporting, []]);
    }
  }
});

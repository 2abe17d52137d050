/** What merges add to the meta group's table and to a shard's slot state. */
import { Code, SLOT_COUNT } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { GroupTable } from '../../src/cluster/group-table.js';
import { rangeMoves, retiredGroups, shardsOf } from '../../src/index.js';
import { SlotTable } from '../../src/slots/slot-table.js';
import { Driver, defaultSettings, restore, snapshotOf } from '../support/driver.js';

const nodes = [{ nodeUid: 'a', leaving: false }];
const choice = { shardsMin: 1, nodesMax: 0 };

/** Runs whole splits and merges on a table, and records their true moves. */
function layout(groupCount = 1) {
  const table = new GroupTable(groupCount);
  const moves = [];
  let index = 10;
  const finish = (result, source) => {
    if (result.code !== undefined && result.code !== Code.OK) return result;
    for (const { group, first, end } of table.state.split.parts) {
      moves.push({ id: index, source, target: group, first, end, revision: 0 });
    }
    return table.end(source);
  };
  const target = (group) => ({ group, revision: 0 });
  return {
    table,
    moves,
    split: (group, into, reused = retiredGroups(table.state).slice(0, into - 1)) => {
      const control = { group, into, nodeUids: ['a'], reused: reused.map(target) };
      return finish(table.split(control, ++index, nodes), group);
    },
    merge: (group, into) =>
      finish(table.merge({ group, into: target(into), choice }, ++index), group),
  };
}

describe('the table of groups', () => {
  it('infers the moves of splits that were not recorded', () => {
    const splits = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 2, max: 4 })), { maxLength: 8 });
    fc.assert(
      fc.property(fc.constantFrom(1, 3, 4), splits, (groupCount, steps) => {
        const { moves, split, table } = layout(groupCount);
        for (const [pick, into] of steps) {
          const shards = shardsOf(table.state);
          split(shards[pick % shards.length].group, into);
        }
        expect(rangeMoves(table.state)).toEqual(moves);
      }),
      { numRuns: 30 },
    );
  });

  it('splits and merges any number of times with bounded state', () => {
    const { merge, split, table } = layout();
    split(0, 2);
    split(2, 2);
    for (let cycle = 0; cycle < 140; cycle++) {
      expect([merge(3, 2).code, split(2, 2).code]).toEqual([Code.OK, Code.OK]);
    }
    const { count, moves } = table.state;
    expect(count).toBe(4);
    expect(moves.length).toBeLessThan(260);
    // The last move of every slot is kept.
    expect(moves[0]).toMatchObject({ source: 0, target: 1 });
  });

  it('merges only neighbours, and reuses only retired shards', () => {
    const { merge, split } = layout(4);
    expect(merge(1, 3).code).toBe(Code.INVALID_ARGUMENT);
    expect(merge(3, 2).code).toBe(Code.OK);
    expect(merge(3, 2).code).toBe(Code.INVALID_ARGUMENT);
    for (const reused of [[2], [0], [3, 3]]) {
      expect(split(1, 3, reused).code).toBe(Code.INVALID_ARGUMENT);
    }
  });

  it('is the same after a snapshot in the middle of a merge', () => {
    const driver = new Driver();
    const { groups } = driver.machine.nodeTable;
    groups.state = layout(3).table.state;
    const control = {
      kind: 'mergeGroup',
      group: 2,
      into: { group: 1, revision: 7 },
      choice,
      isAutomatic: true,
    };
    driver.control(control);
    expect(groups.state.moves).toHaveLength(1);
    const restored = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
    expect(restored.groups()).toEqual(groups.state);
    expect(restored.digest()).toEqual(driver.machine.digest());
  });
});

describe('a shard', () => {
  it('rejects the steps of an earlier split or merge', () => {
    const slots = new SlotTable({ groupId: 1, groupCount: 3, settings: defaultSettings });
    const step = (name, reshard, first = 0) => {
      const move = { group: 2, first, end: first + 64, attempt: 5, portions: 0, revision: 0 };
      return slots.apply({ kind: 'moveSlots', step: name, ...move, reshard }, 5, 9).code;
    };
    expect([step('give', 20), step('keep')]).toEqual([Code.OK, Code.OK]);
    expect(slots.state.reshard).toEqual({ id: 20, revision: 9 });
    for (const reshard of [19, undefined]) {
      expect(step('give', reshard)).toBe(Code.ABORTED);
      expect(step('take', reshard, SLOT_COUNT - 64)).toBe(Code.ABORTED);
    }
    expect(step('take', 21, SLOT_COUNT - 64)).toBe(Code.OK);
  });
});

import { FORMAT_VERSION, noKeyGroups } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { GroupTable } from '../../../store/test/support/groups.js';
import { MemoryLoans } from '../../src/placement/memory-loans.js';

it.each([
  ['lends memory before a node leaves', 2, 1],
  ['lends none while its report is in the units of earlier limits', 1, 0],
])('a shard %s', (_, settingsRevision, loans) => {
  const meta = {
    groups: () => new GroupTable(3).state,
    nodes: () => [false, true].map((leaving) => ({ leaving, formatVersionMax: FORMAT_VERSION })),
    settings: () => ({ keyGroups: '', replicationFactor: 1, slotsPerNode: 768 }),
    settingsRevision: () => 2,
    slots: { keys: { groups: noKeyGroups } },
  };
  const reports = [
    { usedSlots: 320, settingsRevision },
    { usedSlots: 480, settingsRevision: 2 },
  ];
  const reported = (group) => ({ slots: 512, budgetSlots: 0, ...reports[group - 1] });
  const store = { slots: { count: 512, state: {} } };
  const shard = { group: 1, isSettled: true, store, loanWait: {}, proposeControl: jest.fn() };
  new MemoryLoans(reported).step(meta, [shard]);
  expect(shard.proposeControl).toHaveBeenCalledTimes(loans);
});

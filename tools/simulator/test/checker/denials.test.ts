import { openPolicy } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { History } from '../../src/checker/history.js';
import { SeededRandom } from '../../src/environment/random.js';
import { checkCall } from '../../src/invariants/call-check.js';
import { Groups } from '../../src/invariants/groups.js';
import { swarmOf } from '../../src/run/swarm.js';
import { settingsOf } from '../../src/run/swarm-workload.js';

const closed = { ...openPolicy, roles: [{ name: 'none', grants: [] }] };

/** Checks a read of `k1` that began at `fromIndex`, after `group` denied it from index 1 to 5. */
function check(slotHash, group, fromIndex) {
  const swarm = swarmOf(new SeededRandom(1));
  const settings = { ...settingsOf(swarm, 3), keyGroups: '', slotHash };
  const groups = new Groups({ groupCount: 5, settings, access: openPolicy }, 3, new History());
  const { access } = groups.at(group).ledger;
  access.set({ policy: closed, expectedRevision: 1 }, 1);
  access.set({ policy: openPolicy, expectedRevision: 2 }, 5);
  const call = { client: 'c0', kind: 'get', key: 'k1', fromIndexes: Array(5).fill(fromIndex) };
  const times = { invokedMs: 0, settledMs: 1 };
  const result = { outcome: 'notCommitted', code: 'PERMISSION_DENIED', value: '', readValue: '' };
  return () => checkCall({ ...call, ...times, ...result }, groups);
}

// The key is in shard 1 under the default hash, and in shard 4 under that of Redis.
it('accepts a denial by another shard only if the client may be misrouted', () => {
  expect(check('murmur3', 1, 2)).not.toThrow();
  expect(check('murmur3', 2, 2)).toThrow('no access policy');
  expect(check('redis', 2, 2)).not.toThrow();
});

it('rejects a denial under a policy that was replaced before the read', () => {
  expect(check('redis', 2, 5)).toThrow('no access policy');
  expect(check('redis', 4, 5)).toThrow('no access policy');
});

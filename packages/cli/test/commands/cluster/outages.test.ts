import { packSlots, SLOT_COUNT } from '@cashe/codec';
import { AutoSplit, MemberRole, ReplicaPlace, Role, StatusResponse } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import { CommandError, exitCodes } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

/**
 * Builds a fake cluster. `voters` lists the node ids of each group, starting with its most recent
 * leader. `roles` gives each responding node's role in each group, and `later` those from
 * ListMembers on.
 */
function cluster({
  voters,
  roles,
  cache = {},
  slots = [],
  leadersAreReachable = false,
  later,
  health = {},
  resources,
  learners = '',
  onConnect = () => undefined,
  waitsFor = ['replicas wait for nodes'],
}) {
  const replicas = voters.flatMap((nodeIds, group) =>
    [...nodeIds].map((nodeId, at) => {
      const leader = at === 0 && (leadersAreReachable || nodeId in roles);
      return ReplicaPlace.create({ group, nodeId, role: MemberRole.VOTER, leader });
    }),
  );
  const members = [...new Set(voters.join('') + learners)].map((nodeId) => {
    const role = voters[0].includes(nodeId) ? MemberRole.VOTER : MemberRole.LEARNER;
    return { nodeId, clientAddress: nodeId, role };
  });
  const metaLeader = () => Object.keys(roles).find((nodeId) => roles[nodeId][0] === Role.LEADER);
  const open = ([nodeId]) => ({
    ready: async () => onConnect(),
    close: () => undefined,
    status: async () => {
      if (!(nodeId in roles)) throw new Error('connection refused');
      const groups = Object.entries(roles[nodeId]).map(([group, role]) => {
        return { group: Number(group), role, leader: { nodeId: metaLeader() ?? '' } };
      });
      return StatusResponse.create({
        nodeId,
        clientAddress: nodeId,
        members,
        groups,
        cache,
        health: health[nodeId],
        resources,
      });
    },
    listMembers: async () => {
      if (metaLeader() === undefined) throw new Error('no leader');
      Object.assign(roles, later);
      return { replicas, slots, waitsFor };
    },
    watchTopology: (changed) => {
      changed({ replicas, slots });
      return () => undefined;
    },
  });
  return async (command, json = false, flags = {}) => {
    const io = fakeIo();
    const options = { endpoints: ['a'], timeoutMs: 60_000, json, replicas: false, watch: false };
    const code = await clusterActions(open, io)[command]({ ...options, ...flags });
    return { code, out: [...io.out, ...io.errorLines].join('') };
  };
}

const { LEADER, FOLLOWER, PRE_CANDIDATE } = Role;

describe('a group without a majority', () => {
  it.each([
    {
      name: 'a shard',
      voters: ['abc', 'abc', 'cde'],
      roles: {
        a: [LEADER, LEADER],
        b: [FOLLOWER, FOLLOWER],
        c: [FOLLOWER, FOLLOWER, PRE_CANDIDATE],
      },
      line: 'keys in slots 512-1023 (about 50% of all keys): shard 2 has no majority',
      outage: { group: 2, slots: [512, 1023], voters: ['c', 'd', 'e'], missing: ['d', 'e'] },
    },
    {
      name: 'the only shard',
      voters: ['abc'],
      roles: { a: [PRE_CANDIDATE] },
      line: 'all keys: shard 0 has no majority (voters a, b, c; missing b, c)',
      outage: { group: 0, slots: [0, 1023], voters: ['a', 'b', 'c'], missing: ['b', 'c'] },
    },
    {
      name: 'the meta group',
      voters: ['abc', 'ade', 'ade'],
      roles: { a: [PRE_CANDIDATE, LEADER, LEADER], d: [FOLLOWER, FOLLOWER, FOLLOWER] },
      line: 'changes of members, settings and access (the meta group holds no keys): shard 0',
      outage: { group: 0, voters: ['a', 'b', 'c'], missing: ['b', 'c'] },
    },
  ])('is reported by groups and status: $name', async ({ line, outage, ...state }) => {
    const run = cluster(state);
    const [groups, status] = [await run('groups'), await run('status')];
    expect([groups.code, status.code]).toEqual([3, 1]);
    for (const { out } of [groups, status]) {
      expect(out).toContain(`\nunavailable: ${line}`);
      expect(out).not.toMatch(/still moving|balanced/);
    }
    const [groupsJson, statusJson] = [await run('groups', true), await run('status', true)];
    expect([groupsJson.code, statusJson.code]).toEqual([3, 1]);
    expect(JSON.parse(groupsJson.out).unavailable).toEqual([outage]);
    expect(JSON.parse(groupsJson.out).groups[outage.group].leader).toBe('');
    expect(JSON.parse(statusJson.out)[0].unavailable).toEqual([outage]);
  });

  it('is not assumed when only this command cannot reach the other nodes', async () => {
    const roles = { a: [LEADER, LEADER] };
    const run = cluster({ voters: ['abc', 'abc', 'cde'], roles, leadersAreReachable: true });
    expect((await run('groups')).code).toBe(0);
  });
});

describe('after a merge into one shard', () => {
  const run = cluster({
    voters: ['a', '', 'a'],
    roles: { a: { 0: LEADER, 2: LEADER } },
    slots: packSlots(new Uint16Array(SLOT_COUNT).fill(2)),
    cache: { autoSplit: AutoSplit.AUTO, splitHolds: 4 },
  });

  it('status shows the hold again', async () => {
    expect((await run('status')).out).toContain('splitting is held');
  });

  it('groups does not list the retired shard', async () => {
    const { groups } = JSON.parse((await run('groups', true)).out);
    expect(groups.map(({ group }) => group)).toEqual([0, 2]);
  });
});

describe('status', () => {
  const withSettings = (cache) => cluster({ voters: ['a'], roles: { a: [LEADER] }, cache });

  it('says that splitting is held, why, and how to release it', async () => {
    const run = withSettings({ autoSplit: AutoSplit.AUTO, splitHolds: 1 });
    const { code, out } = await run('status');
    expect(code).toBe(0);
    expect(out).toContain(
      'splitting is held: another release has recorded a reason\n' +
        'to release it, check cashe split 0 --dry-run, ' +
        'then run cashe split 0 or cashe config set cluster.auto_split on\n',
    );
    expect(JSON.parse((await run('status', true)).out)[0].splittingHeld.reasons).toHaveLength(1);
  });

  it('does not mention a hold that was released', async () => {
    const { out } = await withSettings({ autoSplit: AutoSplit.ON, splitHolds: 1 })('status');
    expect(out).not.toContain('held');
  });
});

it('does not report a group that a node has started while the command ran', async () => {
  const run = cluster({
    voters: ['a', 'a'],
    roles: { a: { 0: Role.LEADER } },
    later: { a: { 0: Role.LEADER, 1: Role.LEADER } },
  });
  expect((await run('groups')).code).toBe(0);
});

/** The roles in a cluster whose nodes all run, except those in `down`. */
function rolesIn(voters, down = '') {
  const roles = {};
  for (const [group, nodeIds] of voters.entries()) {
    for (const [at, nodeId] of [...nodeIds].entries()) {
      if (down.includes(nodeId)) continue;
      roles[nodeId] = { ...roles[nodeId], [group]: at === 0 ? LEADER : FOLLOWER };
    }
  }
  return roles;
}

it.each([
  ['0 node failures now (1 of 1 voter ready)', { voters: ['a'] }],
  ['1 node failure now (3 of 3 voters ready)', { voters: ['abc'], learners: 'de' }],
  ['1 node failure now (4 of 4 voters ready)', { voters: ['abcd'] }],
  ['2 node failures now (5 of 5 voters ready)', { voters: ['abcde'] }],
  ['1 node failure now (4 of 5 voters ready)', { voters: ['abcde'], down: 'e' }],
  ['0 node failures now (2 of 3', { voters: ['abc'], health: { c: { problems: ['disk full'] } } }],
  ['1 node failure now (3 of 3', { voters: ['abc'], health: { c: { warnings: ['cache full'] } } }],
  [
    '0 node failures now (2 of 3 voters ready in shard 2)',
    { voters: ['abc', 'abc', 'cde'], down: 'e' },
  ],
])('status says that the cluster survives %s', async (text, { down, ...state }) => {
  const run = cluster({ ...state, roles: rolesIn(state.voters, down) });
  expect((await run('status')).out).toContain(`\nsurvives ${text}`);
  expect(JSON.parse((await run('status', true)).out)[0].survivesFailures).toBe(Number(text[0]));
});

it('status counts a single node in the singular', async () => {
  const { out } = await cluster({ voters: ['a'], roles: { a: [LEADER] } })('status');
  expect(out).toContain(', 1 node\n');
});

it('status --ignore-health exits with 0 for a full cache, but not for a lost node', async () => {
  const state = { voters: ['abc'], health: { a: { warnings: ['The cache is nearly full'] } } };
  const run = (down, flags) =>
    cluster({ ...state, roles: rolesIn(state.voters, down) })('status', false, flags);
  expect((await run('', {})).code).toBe(1);
  expect(await run('', { ignoreHealth: true })).toEqual({
    code: 0,
    out: expect.stringContaining('nearly full'),
  });
  expect((await run('c', { ignoreHealth: true })).code).toBe(1);
});

it.each([
  ['held: 2 nodes add no capacity', 'de', { autoSplit: AutoSplit.AUTO, splitHolds: 1 }],
  ['held: 1 node adds no capacity', 'd', { autoSplit: AutoSplit.OFF }],
  ['balanced', '', { autoSplit: AutoSplit.AUTO, splitHolds: 1 }],
])('groups says "%s" while splits are held', async (text, learners, settings) => {
  const cache = { ...settings, replicationFactor: 3 };
  const run = cluster({ voters: ['abc'], roles: rolesIn(['abc']), learners, cache, waitsFor: [] });
  const { out } = await run('groups');
  expect(out).toContain(`\n${text}`);
  expect(out.includes('balanced')).toBe(learners === '');
});

describe('status --wait', () => {
  const cache = { replicationFactor: 3 };
  const waitFor = ({ down, ...state }, wait = 0) =>
    cluster({ cache, roles: rolesIn(state.voters, down), ...state })('status', false, { wait });

  it.each([
    ['c does not respond', { voters: ['abc'], down: 'c' }],
    ['4 of 5 voters are ready', { voters: ['abcde'], health: { c: { problems: ['behind'] } } }],
    [
      'd is not ready: behind',
      {
        voters: ['abc'],
        learners: 'd',
        roles: rolesIn(['abcd']),
        health: { d: { problems: ['behind'] } },
      },
    ],
    ['shard 0 has fewer than 3 voters', { voters: ['a'], learners: 'bc', roles: rolesIn(['abc']) }],
    ['shard 0 has no leader', { voters: ['a'], roles: { a: [PRE_CANDIDATE] } }],
  ])('gives up, and says that %s', async (text, state) => {
    const out = expect.stringContaining(`not ready after 0 s: ${text}`);
    expect(await waitFor(state)).toEqual({ code: 1, out });
  });

  it.each([
    ['a single node', { voters: ['a'] }],
    ['a degraded node', { voters: ['abc'], health: { c: { warnings: ['cache full'] } } }],
  ])('accepts %s', async (_, state) => {
    expect((await waitFor(state)).code).toBe(0);
  });

  it('outlasts nodes that are starting, and prints one status', async () => {
    const roles = {};
    const steps = [{}, rolesIn(['abc'], 'c'), rolesIn(['abc'])];
    const onConnect = () => void Object.assign(roles, steps.shift());
    const { code, out } = await waitFor({ voters: ['abc'], roles, onConnect }, 60);
    expect([code, out.match(/^survives \d/gm)]).toEqual([0, ['survives 1']]);
  });

  it('does not wait with the wrong TLS flags', async () => {
    const error = new CommandError(exitCodes.unavailable, 'the server speaks TLS');
    const waiting = waitFor({ voters: ['a'], onConnect: () => Promise.reject(error) }, 600);
    await expect(waiting).rejects.toThrow('speaks TLS');
  });
});

it.each(['', 'de'])(
  'status names the learners "%s", and advises a split for them',
  async (learners) => {
    const cache = { autoSplit: AutoSplit.AUTO, splitHolds: 4, replicationFactor: 3 };
    const roles = rolesIn([`abc${learners}`]);
    const { out } = await cluster({ voters: ['abc'], roles, learners, cache })('status');
    expect(out.match(/^\w(?= +\w +learner )/gm) ?? []).toEqual([...learners]);
    expect(out.includes('split')).toBe(learners !== '');
  },
);

it('status prints notices, which do not change its exit code', async () => {
  const resources = { notices: ['The disk of a is slow.'] };
  const run = cluster({ voters: ['a'], roles: rolesIn(['a']), resources });
  expect(await run('status')).toEqual({ code: 0, out: expect.stringContaining('a is slow.') });
});

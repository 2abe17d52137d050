// A cluster that runs two releases. While one member is on the older release, a newer op is
// rejected with that member's name. Other ops succeed, and the member receives no entry that it
// cannot read. After the upgrade the op works.

import {
  Code,
  encodeTransaction,
  FORMAT_VERSION,
  type Op,
  opFor,
  tagged,
  type WriteResponse,
  wildcardTag,
} from '@cashe/codec';
import { type AdminResponse, byNode } from '@cashe/host';
import { decodeEntry } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { announce } from '../../../../core/host/test/support/announce.js';
import { IN_1, leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { anonymous } from '../../../../server/test/support/origins.js';
import { execute, query, repliesOf, startCommands } from '../support/command-client.js';
import { grouped, startCluster } from '../support/command-cluster.js';

const OLDER = 3;
const later: Op = opFor.set('later', new Uint8Array(1), 0, false, true);

/** Tracks the highest format version among the entries that the replica receives from now on. */
function newestReceived({ replica }: SimNode): () => number {
  let newest = 0;
  const { receive } = replica;
  replica.receive = (message) => {
    if (message.kind === 'appendEntriesRequest') {
      for (const { kind, data } of message.entries) {
        if (kind === 'normal') newest = Math.max(newest, decodeEntry(data).header.formatVersion);
      }
    }
    receive.call(replica, message);
  };
  return () => newest;
}

it('under load, rejects only the new op until every member supports it', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  const clients = Array.from({ length: 8 }, () => new HostClient(sim));
  for (const client of clients) await client.open(leader);
  const [first] = clients as [HostClient];
  const load = (): Promise<WriteResponse[]> =>
    Promise.all(
      clients.map((client, at) =>
        client.write(leader, [set(`a${at}`, 'x'), later, set(`b${at}`, 'x')]),
      ),
    );

  await announce(first, leader, older, OLDER);
  const newest = newestReceived(older);
  const message = `node ${older.nodeId} runs a release that does not know this: upgrade it first`;
  for (let round = 0; round < 20; round += 1) {
    for (const response of await load()) {
      expect(response).toMatchObject({
        code: Code.OK,
        exceptions: [{ index: 1, code: Code.INVALID_ARGUMENT, message }],
      });
    }
  }
  expect(newest()).toBe(1);

  await announce(first, leader, older, FORMAT_VERSION);
  for (const response of await load()) {
    expect(response).toMatchObject({ code: Code.OK, exceptions: [] });
  }
  await sim.converge();
  expect(newest()).toBe(4);
  expect(sim.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
});

it('uses 64-bit counters once all members can, also in transactions', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  const client = new HostClient(sim);
  await client.open(leader);
  const large = opFor.increment('n', { max: 2n ** 63n - 1n });
  const transaction = encodeTransaction({ conditions: [], ops: [large], elseOps: [] });
  const ops = [large, opFor.transaction('n', transaction), opFor.increment('n', { by: 5 })];
  const codes = async (): Promise<unknown> => {
    const { exceptions } = await client.write(leader, ops);
    return exceptions.map(({ code }) => code);
  };

  await announce(client, leader, older, 13);
  const newest = newestReceived(older);
  expect(await codes()).toEqual([Code.INVALID_ARGUMENT, Code.INVALID_ARGUMENT, Code.OK]);
  expect(newest()).toBe(9);
  await announce(client, leader, older, FORMAT_VERSION);
  expect(await codes()).toEqual([Code.OK, Code.OK, Code.OK]);
  await sim.converge();
  expect([newest(), sim.nodes.map(({ failure }) => failure)]).toEqual([
    14,
    [undefined, undefined, undefined],
  ]);
});

it('rejects commands that write until every member can apply a round', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  const client = new HostClient(sim);
  await client.open(leader);
  await announce(client, leader, older, 15);
  const newest = newestReceived(older);
  const message = `node ${older.nodeId} runs a release that does not know this: upgrade it first`;
  const rejected = { exceptions: [{ index: 0, code: Code.INVALID_ARGUMENT, message }] };
  expect(await client.write(leader, [execute('INCR n')])).toMatchObject(rejected);
  expect(await client.write(older, [execute('HSET h a 1')])).toMatchObject(rejected);
  await client.write(leader, [set('n', '5')]);
  expect(repliesOf(await client.read(leader, [query('GET n', 'EXISTS h')]))).toEqual(['5', 0]);
  await sim.converge();
  expect(newest()).toBe(1);

  await announce(client, leader, older, FORMAT_VERSION);
  expect(repliesOf(await client.write(leader, [execute('INCR n')]))).toEqual([6]);
  await sim.converge();
  expect(newest()).toBe(16);
  expect(sim.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
});

it('records no cordon or zone while a member could not apply it', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const [older, other] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  const client = new HostClient(sim);
  await announce(client, leader, older, 9);
  const newest = newestReceived(older);
  const recorded = ({ nodeUid }: SimNode): unknown => {
    const node = leader.replica.store.nodes().find((one) => one.nodeUid === nodeUid);
    return [node?.formatVersionMax, node?.zone, node?.cordoned];
  };
  const cordon = (): Promise<AdminResponse> => {
    const call = { kind: 'cordonMember', nodeId: other.nodeId } as const;
    return client.wait((done) => other.calls?.admin(call, anonymous, 5_000, done));
  };
  const message = `node ${older.nodeId} runs a release that does not know this: upgrade it first`;
  expect(await cordon()).toMatchObject({ code: Code.INVALID_ARGUMENT, message });
  await announce(client, leader, other, FORMAT_VERSION, 'west');
  await sim.converge();
  expect([recorded(other), newest()]).toEqual([[FORMAT_VERSION, '', false], 0]);

  // The first call updates the node's format version. Its zone is recorded by the second.
  await announce(client, leader, older, FORMAT_VERSION, 'east');
  expect(recorded(older)).toEqual([FORMAT_VERSION, '', false]);
  await announce(client, leader, older, FORMAT_VERSION, 'east');
  await announce(client, leader, other, FORMAT_VERSION, 'west');
  expect(await cordon()).toMatchObject({ result: 'cordonSet' });
  expect(recorded(older)).toEqual([FORMAT_VERSION, 'east', false]);
  expect(recorded(other)).toEqual([FORMAT_VERSION, 'west', true]);
  await sim.converge();
  expect(newest()).toBe(10);
});

it('does not forward a cordon call to a leader too old to parse it', async () => {
  const sim = await startCluster();
  const leader = await sim.waitForLeader();
  const other = sim.nodes.find((node) => node !== leader) as SimNode;
  const client = new HostClient(sim);
  await announce(client, leader, leader, 9);
  await sim.converge();
  const call = { kind: 'uncordonMember', nodeId: other.nodeId } as const;
  const response = await client.wait<AdminResponse>((done) =>
    other.calls?.admin(call, anonymous, 5_000, done),
  );
  const message = `node ${leader.nodeId} runs a release that does not know this: upgrade it first`;
  expect(response).toMatchObject({ code: Code.INVALID_ARGUMENT, message });
});

it('creates no consumer group while a member would take its state for entries', async () => {
  const { sim, leader, client, write } = await startCommands();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  await announce(client, leader, older, 16);
  const newest = newestReceived(older);
  expect(await write('xadd s 1-0 f v', 'xgroup create s g 0', 'xinfo groups s')).toEqual([
    '1-0',
    `ERR node ${older.nodeId} runs a release without consumer groups: upgrade it first`,
    [],
  ]);
  expect(newest()).toBe(16);

  await announce(client, leader, older, FORMAT_VERSION);
  expect(await write('xgroup create s g 0')).toEqual(['OK']);
  await sim.time.run(100);
  expect(newest()).toBe(17);
  // A node that is downgraded must stop at the snapshot too.
  expect(older.replica.store.roundFormat).toBe(17);
});

it('creates compact collections only once every member counts them alike', async () => {
  const { sim, leader, client, write } = await startCommands();
  const older = sim.nodes.find((node) => node !== leader) as SimNode;
  await announce(client, leader, older, 17);
  const newest = newestReceived(older);
  const ids = Array.from({ length: 100 }, (_, at) => 100_000_000 + at).join(' ');
  const [, plainBytes] = await write(`sadd old ${ids}`, 'memory usage old');
  expect(newest()).toBe(16);

  await announce(client, leader, older, FORMAT_VERSION);
  await write(`sadd new ${ids}`, 'srem old 100000000', 'sadd old 100000000');
  await write('copy old cpy', 'sunionstore uni old');
  const sizes = await write(...['old', 'cpy', 'new', 'uni'].map((key) => `memory usage ${key}`));
  const compactBytes = Number(plainBytes) - 1500 + 502;
  expect(sizes).toEqual([plainBytes, plainBytes, compactBytes, compactBytes]);
  await sim.time.run(100);
  expect(newest()).toBe(18);
  expect(older.replica.store.roundFormat).toBe(18);
  const hasCaughtUp = () => older.replica.store.appliedIndex === leader.replica.store.appliedIndex;
  await sim.time.until(hasCaughtUp, 1_000, 'the follower');
  expect(older.replica.store.digest()).toEqual(leader.replica.store.digest());
});

const setWildcard = tagged(set(IN_1, 'old'), [wildcardTag('row:')]);
const inTransaction = encodeTransaction({ conditions: [], ops: [setWildcard], elseOps: [] });

it.each([
  ['alone', setWildcard, []],
  ['from a transaction', opFor.transaction(IN_1, inTransaction), []],
  ['among commands', setWildcard, [execute(`INCR {${IN_1}}n`)]],
])('reaches wildcard tags %s on a leader that missed the upgrade', async (_, write, others) => {
  const { sim, one } = await grouped();
  const meta = await sim.waitForLeader();
  const [last, lagging] = sim.nodes.filter((node) => node !== meta) as [SimNode, SimNode];
  const lead = async (node: SimNode): Promise<void> => {
    const call = { kind: 'transferLeadership', group: 1, nodeId: node.nodeId } as const;
    await one.wait((done) => last.calls?.admin(call, byNode(last.nodeId), 5_000, done));
    expect((await leaderOf(sim, 1)).nodeId).toBe(node.nodeId);
  };
  const formatKnownTo = ({ replica }: SimNode): number =>
    Math.min(...replica.store.nodes().map((node) => node.formatVersionMax));
  await announce(one, meta, last, 22);
  await lead(last);
  await sim.converge();

  sim.cut(meta, lagging, true);
  await announce(one, meta, last, FORMAT_VERSION);
  await sim.time.until(() => formatKnownTo(last) === FORMAT_VERSION, 1_000, 'the upgrade');
  await one.write(last, [...others, write]);
  await lead(lagging);
  expect(await one.text(lagging, IN_1)).toBe('old');
  const { exceptions } = await one.write(lagging, [...others, opFor.invalidateTag('row:1')]);

  expect(formatKnownTo(lagging)).toBe(22);
  expect(exceptions.filter(({ code }) => code !== Code.OK)).toEqual([]);
  expect(await one.text(lagging, IN_1)).toBeUndefined();
  // A replica that starts from a snapshot takes this from its header.
  expect(replicaOf(last, 1).store.roundFormat).toBe(23);
});

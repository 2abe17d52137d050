// Tests that a waiting node is added by its Raft address exactly once despite failures, and that a
// rejected node leaves no trace in the cluster. Uses real nodes in this process, and fake ports to
// inject failures between steps.

import { Code, initialSettings, Outcome, openPolicy } from '@cashe/codec';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/index.js';
import { addByAddress } from '../../../src/node/bootstrap/add-by-address.js';
import { newGenesisRecord } from '../../../src/node/bootstrap/records.js';
import { Introductions, WaitingForJoin } from '../../../src/node/bootstrap/waiting-for-join.js';
import { type Introduced, IntroductionError } from '../../../src/rpc/index.js';
import { realScheduler } from '../../../src/system/real-time.js';
import { post, RestNodes, sendRequest } from '../../frontends/rest/support/rest-nodes.js';
import { clusterId, FakeCalls, member } from '../../support/fake-calls.js';
import { anonymous } from '../../support/origins.js';

const nodes = new RestNodes();
let first: RunningNode;

const add = (nodeId: string, address: string, to = first) =>
  post(to, '/v1/cluster/members', { node_id: nodeId, raft_address: address });
const memberIds = async (): Promise<readonly string[]> => {
  const { json } = await sendRequest(first, 'GET', '/v1/cluster/members');
  const { members } = json as { members: readonly { node_id: string }[] };
  return members.map((one) => one.node_id);
};

describe('a node that waits to be added', () => {
  beforeEach(async () => {
    first = await nodes.one({ id: 'w0' });
  });
  afterEach(() => nodes.stopAll());

  it('keeps its identity across a restart while it waits', async () => {
    const before = await nodes.start({ id: 'w1', waitForJoin: true });
    const uidOf = async (node: RunningNode): Promise<unknown> =>
      ((await sendRequest(node, 'GET', '/v1/cluster')).json as { node_uid: string }).node_uid;
    const uid = await uidOf(before);
    await before.stop();
    expect((await before.closed).kind).toBe('stopped');
    const after = await nodes.start({ id: 'w1', waitForJoin: true });
    expect(await uidOf(after)).toBe(uid);
    expect((await add('w1', after.raftAddress)).status).toBe(200);
    await after.ready;
    // The directory now has an identity, so the flag is ignored at the next start.
    await after.stop();
    const again = await nodes.one({ id: 'w1', waitForJoin: true });
    expect((await sendRequest(again, 'GET', '/v1/cluster')).json).toMatchObject({
      waiting_for: '',
    });
  });

  it('is added once despite many concurrent requests', async () => {
    const joiner = await nodes.start({ id: 'w1', waitForJoin: true });
    const responses = await Promise.all(
      Array.from({ length: 8 }, () => add('w1', joiner.raftAddress)),
    );
    const ids = responses.map(({ status, json }) => [
      status,
      (json as { replica_id: number }).replica_id,
    ]);
    expect(new Set(ids.map((one) => one.join(' '))).size).toBe(1);
    expect(ids[0]?.[0]).toBe(200);
    await joiner.ready;
    expect(await memberIds()).toEqual(['w0', 'w1']);
  });

  it('with another id is not added, and leaves no trace', async () => {
    const joiner = await nodes.start({ id: 'w1', waitForJoin: true });
    const response = await add('w9', joiner.raftAddress);
    expect(response.status).toBe(400);
    expect(response.json).toMatchObject({ message: expect.stringContaining('is node w1, not w9') });
    expect(await memberIds()).toEqual(['w0']);
  });

  it("stops once it is added, if its settings differ from the cluster's", async () => {
    const joiner = await nodes.start({ id: 'w1', waitForJoin: true, capacity: 7 });
    expect(await add('w1', joiner.raftAddress)).toMatchObject({ status: 200 });
    const message = expect.stringContaining('cache.capacity is 7, but the cluster has 0');
    expect(await joiner.closed).toEqual({ kind: 'failed', message });
  });

  it('is distinguished from a node that is not waiting or has a cluster', async () => {
    const joining = await nodes.start({ id: 'w1', join: '127.0.0.1:1' });
    const rejected = await add('w1', joining.raftAddress);
    expect(rejected.json).toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: 'node w1 is not waiting to be added: start it with --wait-for-join',
    });
    const other = await nodes.one({ id: 'w2' });
    const foreign = await add('w2', other.raftAddress);
    expect([foreign.status, foreign.json]).toMatchObject([409, { code: 'CLUSTER_MISMATCH' }]);
    expect(await memberIds()).toEqual(['w0']);
  });
});

const uid = 'ab'.repeat(16);
const genesisRecord = newGenesisRecord(
  [
    {
      nodeId: 'm0',
      nodeUid: uid,
      zone: '',
      clientAddress: '127.0.0.1:1',
      raftAddress: '127.0.0.1:2',
    },
  ],
  { settings: initialSettings, access: openPolicy, groupCount: 1 },
);

const waits: Introduced = {
  nodeId: 'w1',
  nodeUid: uid,
  clientAddress: '127.0.0.1:3001',
  raftAddress: '127.0.0.1:4001',
  formatVersionMax: 1,
  clusterId: '',
  waiting: true,
  problem: '',
  roomBytes: 0,
  zone: 'west',
};

describe('adding a node by its address', () => {
  const added = { nodeId: 'w1', raftAddress: '127.0.0.1:4001' };
  let calls: FakeCalls;
  let found: Introduced;
  let admit: () => Promise<void>;

  beforeEach(() => {
    calls = new FakeCalls();
    const response = { clusterId, replicaId: 2, genesisRecord, members: [member] };
    calls.adminResponse = { kind: 'admin', result: 'added', ...response };
    found = waits;
    admit = () => Promise.resolve();
  });

  const run = (remainingMs: number, signal?: AbortSignal) =>
    addByAddress(
      {
        calls,
        scheduler: realScheduler,
        random: () => 0,
        signal: new AbortController().signal,
        nowMs: () => performance.now(),
        genesisRecord: () => genesisRecord,
        introduce: () => Promise.resolve(found),
        admit: () => admit(),
      },
      added,
      { origin: anonymous, remainingMs, signal },
    );

  it('resends the admission until the node responds', async () => {
    let failures = 2;
    admit = () => {
      failures -= 1;
      return failures < 0 ? Promise.resolve() : Promise.reject(new IntroductionError('gone'));
    };
    expect(await run(10_000)).toMatchObject({ result: 'added', replicaId: 2 });
    expect(failures).toBe(-1);
  });

  it('has an unknown outcome if the node is not notified, and can be retried', async () => {
    admit = () => Promise.reject(new IntroductionError('connection refused'));
    expect(await run(0)).toMatchObject({
      result: 'rejected',
      code: Code.UNAVAILABLE,
      outcome: Outcome.UNKNOWN,
      message: expect.stringContaining('could not notify it (connection refused): try again'),
    });
    admit = () => Promise.resolve();
    expect(await run(1_000)).toMatchObject({ result: 'added' });
    expect(calls.adminCalls.map(({ call }) => call)).toEqual([
      expect.objectContaining({ kind: 'addMember', nodeUid: uid }),
      expect.objectContaining({ kind: 'addMember', nodeUid: uid }),
    ]);
  });

  it('stops when the client cancels', async () => {
    const caller = new AbortController();
    admit = () => {
      caller.abort();
      return Promise.reject(new IntroductionError('gone'));
    };
    expect(await run(60_000, caller.signal)).toMatchObject({ outcome: Outcome.UNKNOWN });
  });

  it('only repeats the request to the leader for an existing member', async () => {
    found = { ...waits, clusterId, waiting: false };
    admit = () => Promise.reject(new Error('not to be told'));
    expect(await run(1_000)).toMatchObject({ result: 'added' });
  });

  it.each([
    [{ nodeUid: 'x' }, 'has no nodeUid'],
    [{ clientAddress: 'nowhere' }, 'node w1 advertises an invalid address'],
    [{ problem: 'settings differ' }, 'node w1: settings differ'],
  ])("validates the node's response: %j", async (reported, message) => {
    found = { ...waits, ...reported };
    expect(await run(1_000)).toMatchObject({
      result: 'rejected',
      code: Code.INVALID_ARGUMENT,
      message: expect.stringContaining(message),
    });
    expect(calls.adminCalls).toEqual([]);
  });
});

describe('a node that receives an admission', () => {
  const own = {
    nodeId: 'w1',
    nodeUid: uid,
    clientAddress: 'c:1',
    raftAddress: 'r:1',
    formatVersionMax: 1,
    roomBytes: 9,
    zone: 'west',
  };
  const record = { ...own, replicaId: 2, leaving: false, cordoned: false };
  const admission = { nodeId: 'w1', nodeUid: uid, replicaId: 2, genesisRecord, members: [record] };
  let persisted = 0;

  function waitingNode(persist: () => Promise<void>): {
    readonly introductions: Introductions;
    readonly done: Promise<unknown>;
  } {
    const introductions = new Introductions(own);
    const context = {
      ...own,
      signal: new AbortController().signal,
      waitFor: () => undefined,
      scheduler: realScheduler,
      random: () => 0,
    };
    const waiting = new WaitingForJoin(context, { persist });
    introductions.waits(waiting);
    return { introductions, done: waiting.run() };
  }

  const counting = async (): Promise<void> => {
    persisted += 1;
  };

  it('persists it once before responding, then reports its cluster', async () => {
    persisted = 0;
    const { introductions, done } = waitingNode(counting);
    expect(introductions.onIntroduce({ nodeId: 'w1', genesisRecord, cache: undefined })).toEqual(
      expect.objectContaining({ waiting: true, clusterId: '', problem: '' }),
    );
    await Promise.all([introductions.onAdmit(admission), introductions.onAdmit(admission)]);
    expect(persisted).toBe(1);
    expect(await done).toMatchObject({ identity: { nodeId: 'w1', replicaId: 2 } });
    const now = introductions.onIntroduce({ nodeId: 'w1', genesisRecord, cache: undefined });
    expect([now.waiting, now.clusterId]).toEqual([false, expect.stringMatching(/^[0-9a-f]{32}$/)]);
    await introductions.onAdmit(admission);
  });

  it.each([
    [{ nodeId: 'w2' }, 'this is node w1'],
    [{ nodeUid: 'cd'.repeat(16) }, 'this is node w1'],
    [{ members: [] }, 'the member list lacks this node'],
    [{ replicaId: 3 }, 'the member list lacks this node'],
    [{ genesisRecord: new Uint8Array(0) }, 'the genesis record is incomplete'],
  ])('rejects an admission that is not for it: %j', async (change, message) => {
    persisted = 0;
    const { introductions } = waitingNode(counting);
    await expect(introductions.onAdmit({ ...admission, ...change })).rejects.toThrow(message);
    expect(persisted).toBe(0);
  });

  it('rejects a second cluster', async () => {
    const { introductions } = waitingNode(counting);
    await introductions.onAdmit(admission);
    const addresses = { clientAddress: 'c:1', raftAddress: 'r:1' };
    const member = { nodeId: 'm1', nodeUid: uid, ...addresses, zone: '' };
    const terms = { settings: initialSettings, access: openPolicy, groupCount: 1 };
    const other = { ...admission, genesisRecord: newGenesisRecord([member], terms) };
    await expect(introductions.onAdmit(other)).rejects.toThrow('just admitted to cluster');
  });

  it('does not acknowledge an admission that it could not persist', async () => {
    const waiting = waitingNode(() => Promise.reject(new Error('disk full')));
    const { introductions } = waiting;
    await Promise.all([
      expect(introductions.onAdmit(admission)).rejects.toThrow('disk full'),
      expect(waiting.done).rejects.toThrow('disk full'),
    ]);
  });
});

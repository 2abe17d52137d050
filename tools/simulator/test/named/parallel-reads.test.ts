// Reads that are confirmed without a heartbeat round: by the client, or by a follower's request.
import { describe, expect, it } from '@jest/globals';
import { Scenario } from '../support/scenario.js';
import { connectSdk, links } from '../support/sdk-scenario.js';

const WAIT_MS = 10_000;
const LINK_MS = 1;

async function start(fixed = {}) {
  const scenario = await Scenario.start({ network: links(LINK_MS), reads: ['quorum'], ...fixed });
  const { simulation } = scenario;
  await simulation.pass(500);
  const leader = await scenario.leader();
  const others = scenario.nodes.filter((node) => node !== leader);
  const get = (client, key = 'k') => scenario.call(client, 'get', key);
  return {
    scenario,
    simulation,
    leader,
    others,
    get,
    /** A client that has surveyed its nodes and has had a read confirmed. */
    async reader(nodes = scenario.nodes) {
      const client = scenario.client(nodes);
      for (let count = 0; count < 3; count++) {
        await get(client);
        await simulation.pass(20);
      }
      return client;
    },
    async roundTrips(client, keys = ['k']) {
      const sinceMs = simulation.time.nowMs;
      const specs = keys.map((key) => ({ kind: 'get', key, ttlMs: 0, isStale: false }));
      const endedMs = await scenario.response((done) => {
        client.call(specs, WAIT_MS, () => done(simulation.time.nowMs));
      });
      return Math.round((endedMs - sinceMs) / (2 * LINK_MS));
    },
    /** Stops the clocks of `stale`, cuts them and the client off, and returns the new leader. */
    async depose(stale, clientName) {
      const rest = scenario.nodes.filter((node) => !stale.includes(node));
      for (const node of stale) {
        node.replica.raft.tick = () => undefined;
        node.replica.ageMs = () => 0;
        scenario.separate(node, rest);
      }
      scenario.separate({ nodeId: clientName }, rest);
      await simulation.until(() => rest.some((one) => one.replica.leads), WAIT_MS, 'an election');
      return rest.find((one) => one.replica.leads);
    },
    async addLearner() {
      const node = simulation.addNode();
      node.joinThrough = leader.clientAddress;
      node.start();
      await simulation.until(() => node.replica?.reads.servesAsFollower, WAIT_MS, 'the learner');
      return node;
    },
    async set(node, key = 'k') {
      const record = await scenario.call(scenario.client([node]), 'set', key);
      expect(record.outcome).toBe('committed');
      return record.value;
    },
  };
}

/** Records the requests for terms that each node gets, apart from surveys. */
function countRequests(nodes) {
  const requests = [];
  for (const node of nodes) {
    const terms = node.calls.terms.bind(node.calls);
    node.calls.terms = (groups) => {
      if (groups.length > 0) requests.push({ node, groups });
      return terms(groups);
    };
  }
  return requests;
}

describe('a read from the leader', () => {
  it.each([3, 5])('takes one round trip, and asks a bare majority of %d voters', async (count) => {
    const test = await start({ nodeCount: count, replicationFactor: count });
    const client = await test.reader();
    const requests = countRequests(test.scenario.nodes);
    expect(await test.roundTrips(client)).toBe(1);
    expect(requests).toHaveLength((count - 1) / 2);
    await test.scenario.finish();
  });

  it('asks a node once for all its shards', async () => {
    const test = await start({ shardCount: 4 });
    const client = await test.reader();
    const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
    await test.simulation.pass(1_000);
    await test.roundTrips(client, keys);
    await test.simulation.pass(20);
    const requests = countRequests(test.scenario.nodes);
    expect(await test.roundTrips(client, keys)).toBe(1);
    expect(requests.flatMap(({ groups }) => groups)).toHaveLength(4);
    expect(new Set(requests.map(({ node }) => node)).size).toBe(requests.length);
  });

  it('is delayed only once by a follower that hangs', async () => {
    const test = await start();
    const client = await test.reader();
    const requests = countRequests(test.others);
    await test.get(client);
    requests[0].node.pause();
    const roundTrips = [];
    for (let count = 0; count < 40; count++) {
      roundTrips.push(await test.roundTrips(client));
      await test.simulation.pass(100);
    }
    expect(roundTrips[0]).toBeLessThanOrEqual(6);
    expect(roundTrips[1]).toBeLessThanOrEqual(2);
    expect(new Set(roundTrips.slice(2))).toEqual(new Set([1]));
  });

  it('is rarely delayed by followers that are quick only in surveys', async () => {
    const test = await start();
    const client = await test.reader();
    const requests = countRequests(test.others);
    for (const { calls } of test.others) {
      const terms = calls.terms;
      calls.terms = (groups) => terms(groups).filter(() => groups.length === 0);
    }
    for (let count = 0; count < 300; count++) {
      await test.get(client);
      await test.simulation.pass(10);
    }
    expect(requests.length).toBeGreaterThan(3);
    expect(requests.length).toBeLessThan(12);
  });

  it('takes one round trip for a distant client whose messages vary in their delay', async () => {
    const network = { ...links(20), latencyMaxMs: 28 };
    const test = await start({ network });
    const client = await test.reader();
    const requests = countRequests(test.others);
    for (let count = 0; count < 200 && requests.length === 0; count++) await test.get(client);
    const times = [];
    for (let count = 0; count < 50; count++)
      times.push(2 * LINK_MS * (await test.roundTrips(client)));
    expect(Math.max(...times)).toBeLessThan(4 * network.latencyMinMs);
  });

  it('is confirmed by the leader if the client reaches no follower', async () => {
    const test = await start();
    test.scenario.separate({ nodeId: 's1' }, test.others);
    expect(await test.roundTrips(await test.reader())).toBe(2);
  });

  it('asks no follower while the leader holds a lease', async () => {
    const test = await start({ reads: ['lease'] });
    const requests = countRequests(test.others);
    expect(await test.roundTrips(await test.reader())).toBe(1);
    expect(requests).toEqual([]);
  });
});

it.each([
  [3, 2],
  [5, 3],
])('a read from one of %d voters that follows takes %d round trips', async (count, expected) => {
  const test = await start({ nodeCount: count, replicationFactor: count });
  expect(await test.roundTrips(await test.reader([test.others[0]]))).toBe(expected);
});

describe('an outdated state', () => {
  it.each([
    [3, 'hit'],
    [3, 'miss'],
    [5, 'hit'],
  ])(
    'is never returned by a leader that only the client still reaches: %d voters, a %s',
    async (count, kind) => {
      const test = await start({ nodeCount: count, replicationFactor: count });
      const client = await test.reader();
      if (kind === 'hit') await test.scenario.call(client, 'set', 'k');
      const minority = [test.leader, ...test.others.slice(0, (count - 3) / 2)];
      await test.set(await test.depose(minority, client.name));
      expect(test.leader.replica.leads).toBe(true);
      expect((await test.get(client)).code).toBe('DEADLINE_EXCEEDED');
    },
  );

  it('is not the reason for an error', async () => {
    const test = await start();
    test.simulation.groups.diversion.listener = () => undefined;
    const settle = async (call) => {
      let result: string | undefined;
      void call.then(String, ({ code }) => code).then((text) => (result = text));
      while (result === undefined) {
        await test.simulation.pass(20);
        await new Promise(setImmediate);
      }
      return result;
    };
    const cashe = connectSdk(test.scenario, 'c0');
    await settle(cashe.commands.execute(['HSET', 'k', 'field', 'value']));
    let wrongType = '';
    for (let count = 0; count < 3; count++) wrongType = await settle(cashe.get('k'));
    const writer = connectSdk(test.scenario, 'c2', [await test.depose([test.leader], 'c0')]);
    await settle(writer.delete('k'));
    const result = await settle(cashe.get('k', { timeoutMs: 500 }));
    expect([wrongType, result]).toEqual(['INVALID_ARGUMENT', 'DEADLINE_EXCEEDED']);
  });

  it('is not confirmed by a learner', async () => {
    const test = await start();
    const learner = await test.addLearner();
    const client = await test.reader([learner]);
    await test.set(await test.depose([test.leader, learner], client.name));
    expect((await test.get(client)).code).toBe('DEADLINE_EXCEEDED');
  });

  it('is not confirmed by one half of a joint configuration', async () => {
    const test = await start();
    const learner = await test.addLearner();
    const [kept, demoted] = test.others;
    const client = await test.reader([learner]);
    const { raft } = test.leader.replica;
    const voters = [test.leader, learner, kept].map(({ replicaId }) => replicaId);
    const change = { kind: 'joint', voters, learners: [demoted.replicaId] };
    test.simulation.network.dropped.set('appends', 1);
    test.leader.cluster.host.wake();
    raft.changeMembership(change, raft.status().configurationIndex);
    const isJoint = () => raft.status().configuration.votersOutgoing.length > 0;
    await test.simulation.until(isJoint, WAIT_MS, 'the joint configuration');
    const leader = await test.depose([test.leader, learner], client.name);
    test.simulation.network.dropped.clear();
    await test.set(leader);
    expect((await test.get(client)).code).toBe('DEADLINE_EXCEEDED');
  });

  it('is not returned by a leader without a commit in its term', async () => {
    const test = await start();
    const client = await test.reader(test.others);
    const value = await test.set(test.leader);
    test.scenario.crash(test.leader);
    test.simulation.network.dropped.set('acks', 1);
    await test.simulation.pass(1_100);
    const leader = test.others.find(({ replica }) => replica.leads);
    const { commitIndex, lastIndex } = leader.replica.raft.status();
    expect(lastIndex - commitIndex).toBe(2);
    const reads = [];
    for (let count = 0; count < 2; count++) {
      const spec = { kind: 'get', key: 'k', ttlMs: 0, isStale: false };
      client.call([spec], WAIT_MS, ([record]) => reads.push(record.readValue));
      await test.simulation.pass(20);
    }
    test.simulation.network.heal();
    await test.simulation.until(() => reads.length === 2, WAIT_MS, 'the reads');
    expect(reads).toEqual([value, value]);
  });
});

// Checks that the loader protects the database, most of all during a fault:
//
// - A call runs its loader at most once.
// - With the cluster lock, an invalidation or a leader change costs one more query in all.
// - A caller fails only by its own deadline or signal, or by an error of the query.
import { describe, expect, it } from '@jest/globals';
import type { SeededRandom } from '../../src/environment/random.js';
import { Deployment } from './support/deployment.js';
import { type Fault, failover, partition, transfer } from './support/faults.js';
import type { Instance } from './support/instance.js';
import { invalidations } from './support/invalidations.js';
import { type CallPlan, describeQuery, LoadAudit } from './support/load-audit.js';
import { seeds } from './support/seeds.js';

const IDS = ['a', 'b', 'c', 'd'];
const BREAK_AFTER_MS = 200;
const ways = Object.values(invalidations);

type Script = (deployment: Deployment, audit: LoadAudit, random: SeededRandom) => Promise<void>;

function run(seed: number, instanceCount: number, script: Script): Promise<void> {
  return Deployment.run({ shardCount: seed % 4 === 0 ? 2 : 1 }, seed, async (deployment) => {
    const audit = new LoadAudit(deployment);
    const random = deployment.simulation.random.fork();
    for (let left = instanceCount; left > 0; left--) {
      await deployment.connect(random.chance(0.2) ? 'any' : 'leader');
    }
    await script(deployment, audit, random);
    expect(audit.violations.slice(0, 3)).toEqual([]);
  });
}

function anyWay(random: SeededRandom) {
  return random.chance(0.4) ? invalidations['a tag']! : random.pick(ways);
}

/** Options that must not matter to any of the rules. */
function anyStyle(random: SeededRandom) {
  return {
    near: random.chance(0.4),
    hasLateTags: random.chance(0.4),
    options: { storeInBackground: random.chance(0.4) },
  };
}

function cutOff({ simulation }: Deployment, { name }: Instance): void {
  for (const { nodeId } of simulation.nodes) simulation.network.cut(name, nodeId);
}

const outage: Fault = async (deployment, random) => {
  const { network, nodes } = deployment.simulation;
  const down = nodes.slice(random.pick([0, 1, nodes.length]));
  if (down.length === 0) cutOff(deployment, random.pick(deployment.instances));
  for (const node of down) deployment.scenario.crash(node);
  await deployment.sleep(random.between(500, 2_000));
  for (const node of down) node.start();
  network.heal();
};

function anyCall(deployment: Deployment, random: SeededRandom, cancelShare = 0.15): CallPlan {
  const style = anyStyle(random);
  const id = random.pick(IDS);
  const limitMs = random.pick([600, 600, 1_500]);
  const cancel = random.chance(cancelShare) ? new AbortController() : undefined;
  if (cancel) void deployment.sleep(random.between(0, 100)).then(() => cancel.abort());
  const slowMs = random.pick([random.between(200, 2_000), Infinity]);
  return {
    ...style,
    instance: random.pick(deployment.instances),
    ids: random.chance(0.7) ? [id] : IDS.filter((one) => one === id || random.chance(0.6)),
    queryMs: random.chance(0.06) ? slowMs : random.between(0, 100),
    outcome: random.chance(0.1) ? random.pick(['error', 'nothing'] as const) : 'rows',
    cancel,
    options: {
      ...style.options,
      ...(random.chance(0.5) ? { timeoutMs: limitMs } : { timeoutMs: 200, loadTimeoutMs: limitMs }),
      failOpen: random.chance(0.6),
      lock: random.chance(0.25) ? 'cluster' : undefined,
    },
  };
}

/** Calls overlap on new keys. Neither a fault nor a slow query could explain a timeout here. */
const bursts: Script = async (deployment, audit, random) => {
  const [instance, writer] = [deployment.instances[0]!, deployment.instances[1]!];
  const burst = async (round: number): Promise<void> => {
    const all = IDS.map((id) => id + round);
    const running: Promise<void>[] = [];
    for (let left = 5; left > 0; left--) {
      const id = random.pick(all);
      const ids = all.filter((one) => one === id || random.chance(0.4));
      const queryMs = random.between(20, 80);
      running.push(audit.call({ ...anyCall(deployment, random, 0.4), instance, ids, queryMs }));
      await deployment.sleep(random.between(0, 20));
      if (random.chance(0.3)) await audit.update(writer, id, anyWay(random));
    }
    await Promise.all(running);
  };
  await Promise.all([1, 2, 3, 4, 5, 6].map(burst));
};

const mixedCalls: Script = async (deployment, audit, random) => {
  await deployment.connect('leader', undefined, BREAK_AFTER_MS);
  await bursts(deployment, audit, random);
  const running: Promise<void>[] = [];
  let isOpen = true;
  const faults = async (): Promise<void> => {
    await deployment.sleep(500);
    const fault = random.pick([failover, transfer, partition, outage, outage]);
    await audit.duringFault(() => fault(deployment, random));
    await deployment.sleep(1_000);
    isOpen = false;
  };
  running.push(faults());
  while (isOpen) {
    running.push(audit.call(anyCall(deployment, random)));
    if (random.chance(0.25)) {
      const update = audit.update(
        random.pick(deployment.instances),
        random.pick(IDS),
        anyWay(random),
      );
      // An invalidation that fails in an outage promises nothing.
      running.push(update.catch(() => undefined));
    }
    await deployment.sleep(random.between(0, random.pick([2, 20, 100])));
  }
  await Promise.all(running);
  expect(audit.counts.values).toBeGreaterThan(20);
};

const stampedes: Script = async (deployment, audit, random) => {
  const { instances, simulation } = deployment;
  for (const id of ['a', 'b']) {
    const style = anyStyle(random);
    const queryMs = random.pick([30, 200, 500]);
    const options = { ...style.options, lock: 'cluster', timeoutMs: 30_000 } as const;
    const queries = () => audit.queries.filter(({ ids }) => ids.includes(id));
    const callAll = () =>
      instances.map(async (instance) => {
        await deployment.sleep(random.between(0, queryMs / 2));
        const cancel = new AbortController();
        await audit.call({ ...style, instance, ids: [id], queryMs, cancel, options });
      });
    const update = () => audit.update(random.pick(instances), id, anyWay(random));
    const events = Object.entries({
      update,
      anotherUpdate: update,
      failover: () => failover(deployment, random),
      transfer: () => transfer(deployment, random),
      cancellation: () => queries().at(-1)?.call.cancel?.abort(),
    });
    // The cluster also moves leaders by itself, to balance them.
    const { group } = simulation.groups.ledgerOf(`row:${id}`);
    const term = () =>
      Math.max(...simulation.nodes.map((node) => node.replicaOf(group)?.term ?? 0));
    const firstTerm = term();
    const running = callAll();
    await deployment.until(() => queries().length > 0);
    const happened: string[] = [];
    for (let left = random.pick([0, 1, 1, 1, 2]); left > 0; left--) {
      await deployment.sleep(random.between(0, queryMs));
      const [name, event] = random.pick(events);
      if (!/failover|transfer/.test(name)) happened.push(`${name} at ${simulation.time.nowMs}`);
      await event();
      running.push(...callAll());
    }
    await Promise.all(running);
    for (let left = term() - firstTerm; left > 0; left--) happened.push('a leader change');
    if (queries().length > 1 + happened.length) {
      const summary = `${queries().length} queries under the lock, with ${happened}`;
      audit.violations.push([summary, ...queries().map(describeQuery)].join('\n  '));
    }
  }
};

/** No holder can store its result, so each waiter has to run its own query in time. */
const callsOnABusyKey: Script = async (deployment, audit, random) => {
  const { instances } = deployment;
  const queryMs = random.pick([400, 1_000, 3_000]);
  const style = anyStyle(random);
  const limits = { timeoutMs: 1_000, loadTimeoutMs: 2.5 * queryMs };
  const options = { ...style.options, ...limits, lock: 'cluster' } as const;
  let isBusy = true;
  const updates = async (): Promise<void> => {
    while (isBusy) {
      await deployment.sleep(random.between(0.7 * queryMs, 0.95 * queryMs));
      await audit.update(random.pick(instances), 'a', anyWay(random));
    }
  };
  const updating = updates();
  const calls = instances.map(async (instance) => {
    await deployment.sleep(random.between(0, random.pick([10, queryMs])));
    await audit.call({ ...style, instance, ids: ['a'], queryMs, options });
  });
  await Promise.all(calls);
  isBusy = false;
  await updating;
  const { failures } = audit.counts;
  if (failures > 0) audit.violations.push(`${failures} calls failed with a query of ${queryMs} ms`);
};

const callsInAnOutage: Script = async (deployment, audit, random) => {
  const writer = deployment.instances[0]!;
  const instance = await deployment.connect('leader', undefined, BREAK_AFTER_MS);
  const style = anyStyle(random);
  const options = { ...style.options, failOpen: true, timeoutMs: 500 };
  const queryMs = random.between(20, 400);
  const batchShare = random.pick([0, 0.7]);
  // These reads open the circuit breaker and serve as its probes, so the calls keep all their time.
  cutOff(deployment, instance);
  for (const id of IDS) instance.cashe.get(`row:${id}`).catch(() => undefined);
  await deployment.sleep(2 * BREAK_AFTER_MS);
  const running: Promise<unknown>[] = [];
  for (let left = 40; left > 0; left--) {
    const ids = IDS.filter((id) => id === 'a' || random.chance(batchShare));
    running.push(audit.call({ ...style, instance, ids, queryMs, options }));
    await deployment.sleep(random.between(0, 40));
    if (random.chance(0.2)) await audit.update(writer, 'a', anyWay(random));
  }
  await Promise.all(running);
  const { failures } = audit.counts;
  if (failures > 0) audit.violations.push(`${failures} calls failed with a query of ${queryMs} ms`);
};

const callsAfterAHang: Script = async (deployment, audit, random) => {
  const style = anyStyle(random);
  const options = { ...style.options, timeoutMs: 500, loadTimeoutMs: 1_000 };
  const locked = { ...options, lock: 'cluster' } as const;
  const [first, second] = [deployment.instances[0]!, deployment.instances[1]!];
  const running: Promise<void>[] = [];
  for (let at = 0; at < 8; at++) {
    const call = { ...style, instance: first, queryMs: at === 0 ? Infinity : 20 };
    running.push(
      audit.call({ ...call, ids: random.chance(0.2) ? ['a', 'b'] : ['a'], options }),
      audit.call({ ...call, ids: ['c'], options: locked }),
      audit.call({ ...call, ids: ['d'], options: locked, instance: at === 0 ? first : second }),
    );
    await deployment.sleep(random.between(150, 250));
  }
  await Promise.all(running);
};

describe.each(seeds(4))('with seed %i, the loader', (seed) => {
  it('runs once for a call, which fails only for its own reasons', () => run(seed, 1, mixedCalls));
  it('costs one query under the cluster lock, and one more for each event', () =>
    run(seed, 5, stampedes));
  it('needs no more time than for two queries under the lock of a busy key', () =>
    run(seed, 5, callsOnABusyKey));
  it('replaces a query that has outlasted its time', () => run(seed, 2, callsAfterAHang));
  it('gives fresh values in time to calls that fail open', () => run(seed, 1, callsInAnOutage));
});

it('runs no query under a lock that a tag has removed before its token was read', () =>
  run(40_126, 5, stampedes));

it.each([
  ["gives a call its query's error although the lock's release hangs", 50_078],
  ['lets a batch load a key whose store hangs', 50_256],
  ['lets no call wait for a hung query because an earlier one was slow', 60_122],
])('%s', (_title, seed) => run(seed, 1, mixedCalls));

it('lets a waiter for the cluster lock fail open, whichever of its requests is cut off', () =>
  run(1, 1, async (deployment, audit) => {
    const holder = deployment.instances[0]!;
    await holder.cashe.lock('loading:{row:a}', { ttlMs: 60_000 });
    const options = { failOpen: true, timeoutMs: 1_000, lock: 'cluster' } as const;
    for (let afterMs = 0; afterMs < 12; afterMs += 0.5) {
      const instance = await deployment.connect('leader');
      const call = audit.call({ instance, ids: ['a'], queryMs: 10, options });
      await deployment.sleep(afterMs);
      cutOff(deployment, instance);
      await call;
    }
  }));

it('lets no call of an outage wait for a query whose time is up', () =>
  run(1, 1, async (deployment, audit) => {
    const instance = deployment.instances[0]!;
    const options = { failOpen: true, timeoutMs: 100, loadTimeoutMs: 1_000 };
    cutOff(deployment, instance);
    for (const queryMs of [Infinity, 10, 500])
      await audit.call({ instance, ids: ['a'], queryMs, options });
    expect(audit.counts).toEqual({ failures: 1, values: 2 });
  }));

it('starts the next query of an outage when the last has ended, although its store hangs', () =>
  run(1, 1, async (deployment, audit) => {
    const options = { failOpen: true, timeoutMs: 100, loadTimeoutMs: 5_000 };
    const call = { instance: deployment.instances[0]!, ids: ['a'], queryMs: 300, options };
    const first = audit.call({ ...call, options: { ...options, timeoutMs: 2_000 } });
    await deployment.until(() => audit.queries.length > 0);
    cutOff(deployment, call.instance);
    await Promise.all([first, audit.call(call)]);
    expect(audit.queries[1]!.beganMs).toBeCloseTo(audit.queries[0]!.endedMs, 0);
  }));

it('lets a call load for itself if the store that would confirm a shared result hangs', () =>
  run(1, 1, async (deployment, audit) => {
    const options = { failOpen: true, timeoutMs: 1_000 };
    const instance = deployment.instances[0]!;
    const call = () =>
      audit.call({ instance, ids: ['a'], queryMs: 100, hasLateTags: true, options });
    const calls = [call(), deployment.sleep(30).then(call)];
    await deployment.sleep(60);
    cutOff(deployment, instance);
    await Promise.all(calls);
  }));

it('lets a call fail open although the load that it shares hangs before its query', () =>
  run(1, 1, async (deployment, audit) => {
    await deployment.instances[0]!.cashe.lock('loading:{row:a}', { ttlMs: 60_000 });
    const call = { instance: await deployment.connect('leader'), ids: ['a'], queryMs: 10 };
    const calls = [10_000, 1_000].map((timeoutMs) =>
      audit.call({ ...call, options: { failOpen: true, timeoutMs, lock: 'cluster' } }),
    );
    await deployment.sleep(50);
    cutOff(deployment, call.instance);
    await Promise.all(calls);
  }));

it("reports a value that cannot be stored as such, although the lock's release hangs", () =>
  run(1, 1, async (deployment) => {
    const instance = deployment.instances[0]!;
    const load = () => {
      cutOff(deployment, instance);
      return 1 as never;
    };
    const call = instance.cashe.getOrSet('row:a', load, { lock: 'cluster', timeoutMs: 500 });
    await expect(call).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  }));

it("returns a query's error before the lock's release if it stores in the background", () =>
  run(1, 1, async (deployment, audit) => {
    const options = { lock: 'cluster', storeInBackground: true, timeoutMs: 5_000 } as const;
    const call = { instance: deployment.instances[0]!, ids: ['a'], queryMs: 10, options };
    await audit.call({ ...call, outcome: 'error' });
    expect(deployment.simulation.time.nowMs).toBe(audit.queries[0]!.endedMs);
    await audit.call(call);
    expect(audit.counts).toEqual({ failures: 1, values: 1 });
  }));

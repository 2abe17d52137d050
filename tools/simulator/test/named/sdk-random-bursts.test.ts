// Random bursts of calls that are not awaited have the results of the same calls awaited one by one
// on a single node, except that a read may also see later writes. TEST_SEED is the first seed, and
// TEST_SEEDS their number for each kind of cluster.
import { Cashe } from '@cashe/client';
import { commandTable } from '@cashe/client/parts';
import { expect, it } from '@jest/globals';
import { SeededRandom } from '../../src/environment/random.js';
import {
  burstOf,
  burstOfClears,
  type Call,
  DAY_MS,
  drawnMethods,
  KEYS,
} from '../support/sdk-calls.js';
import { crashLeader, reshard } from '../support/sdk-faults.js';
import { connectSdk, links, type SdkScenario, startSdk } from '../support/sdk-scenario.js';

const FIRST_SEED = Number(process.env.TEST_SEED ?? 1);
const SEEDS = Number(process.env.TEST_SEEDS ?? 2);
const BURSTS = 16;
const SEED_MS = 120_000;

/** These wait for other clients, so they have no place in the order. */
const waiting =
  'lock tryLock withLock elect followElected register watch subscribe ' +
  'commands.consume commands.work';
const withoutData =
  'constructor commands stats status onStatus close commands.constructor commands.with ' +
  'cached dependOn doNotCache addSource grpc admin';
/** The CLI's form of `execute`. */
const internal = 'commands.runUnit';

const startCalm = () => startSdk({ nodeCount: 1, replicationFactor: 1, network: links(0.1) });

/** Each shard has its own revisions, and a key that is renamed into another gets a new version. */
function comparable(result: unknown): string {
  return JSON.stringify([result], (name, value) => {
    if (name === 'ttlMs') return Math.round(value / DAY_MS);
    return /revision|version/i.test(name) ? value > 0 : value;
  });
}

/** A read is repeated after each later write, and may have any of those results. */
async function allowedResults({ cashe, settle }: SdkScenario, calls: readonly Call[]) {
  const allowed = new Map(calls.map((call) => [call, new Set<string>()]));
  const run = async (some: readonly Call[]): Promise<void> => {
    const results = await settle(some.map((call) => call.run(cashe, cashe)));
    for (const [at, call] of some.entries()) allowed.get(call)!.add(comparable(results[at]));
  };
  for (const [at, call] of calls.entries()) {
    await run([call]);
    if (call.isWrite) await run(calls.slice(0, at).filter(({ isWrite }) => !isWrite));
  }
  return allowed;
}

/** Holds the shards and moves tagged keys between them, in a database of its own. */
function noiseOf(peer: Cashe, random: SeededRandom): Promise<unknown>[] {
  const commands = peer.commands.with({ database: 2 });
  return Array.from({ length: random.below(3) }, () => random.pick(KEYS)).flatMap((key) => [
    commands.set(key, '1'),
    commands.execute(['settags', key, 'theirs']),
    commands.rename(key, random.pick(KEYS)),
  ]);
}

async function contentsOf({ cashe, settle }: SdkScenario): Promise<string[]> {
  const reads = KEYS.flatMap((key) => [cashe.getEntry(key), cashe.commands.hgetall(key)]);
  return (await settle(reads)).map(comparable);
}

async function compare(
  seed: number,
  shardCount: number,
  faults: readonly (typeof reshard)[],
  draw = burstOf,
) {
  const random = new SeededRandom(seed);
  const calm = await startCalm();
  const network = { ...links(0.3), latencyMaxMs: 2 };
  const tested = await startSdk({ shardCount, network }, 'any', seed);
  const { cashe, scenario, settle } = tested;
  const peer = connectSdk(scenario, 'c1');
  for (let burst = 0; burst < BURSTS; burst++) {
    const calls = draw(random);
    const allowed = await allowedResults(calm, calls);
    for (const fault of faults.filter(() => random.chance(0.3))) {
      scenario.simulation.time.after(random.between(0, 20), () => fault(scenario, random));
    }
    const noise = noiseOf(peer, random).map((one) => one.catch(() => undefined));
    const started: Promise<unknown>[] = [];
    for (const call of calls) {
      started.push(call.run(cashe, peer).catch(({ message }) => message));
      if (random.chance(0.15)) await scenario.simulation.pass(random.between(0, 4));
    }
    const results = (await settle([...started, ...noise])).map(comparable);
    const expected = calls.map((call, at) =>
      allowed.get(call)!.has(results[at]!) ? results[at]! : [...allowed.get(call)!].join(' or '),
    );
    const lines = (all: readonly string[]) =>
      calls.map(({ text }, at) => `call ${burst}.${at}, ${text}: ${all[at]}`);
    expect([...lines(results), ...(await contentsOf(tested))]).toEqual([
      ...lines(expected),
      ...(await contentsOf(calm)),
    ]);
  }
  scenario.simulation.groups.checkStores(scenario.nodes);
}

it('the bursts draw from every data method', async () => {
  const { commands } = (await startCalm()).cashe;
  const generated = commandTable.flatMap(([names]) => names.split(' '));
  const names = [
    ...Object.getOwnPropertyNames(Cashe.prototype),
    ...Object.getOwnPropertyNames(Object.getPrototypeOf(commands))
      .filter((name) => !generated.includes(name))
      .map((name) => `commands.${name}`),
  ];
  const known = [...drawnMethods, ...`${waiting} ${withoutData} ${internal}`.split(' ')];
  expect(names.filter((name) => !known.includes(name))).toEqual([]);
});

const clusters = [
  ['one shard with failovers', 1, [crashLeader]],
  ['three shards with failovers', 3, [crashLeader]],
  ['one shard that splits and merges', 1, [reshard]],
  ['three shards that merge, split and fail over', 3, [reshard, crashLeader]],
] as const;

for (const [number, [name, shardCount, faults]] of clusters.entries()) {
  it.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
    `a random burst keeps its order on ${name}, seed %i`,
    (seed) => compare(seed * clusters.length + number, shardCount, faults),
    SEED_MS,
  );
}

it.each(Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at))(
  'a burst with many clears keeps its order, seed %i',
  (seed) => compare(seed, seed % 2 ? 1 : 3, [reshard, crashLeader], burstOfClears),
  SEED_MS,
);

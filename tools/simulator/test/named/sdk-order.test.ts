// An SDK client that awaits none of its calls gets the results of one that awaits each. The second
// client never holds a read or mixes a batch, and its cluster has no faults.
import { type Cashe, wildcardTag } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import { OPERATOR } from '../../src/clients/principals.js';
import { SeededRandom } from '../../src/environment/random.js';
import type { Scenario } from '../support/scenario.js';
import { crashLeader, reshard } from '../support/sdk-faults.js';
import { links, startSdk } from '../support/sdk-scenario.js';

const SEED = Number(process.env.TEST_SEED ?? 1);
const BURSTS = Number(process.env.TEST_BURSTS ?? 100);
const TEST_MS = 240_000;
const FAMILIES = ['{a}', '{b}', '{c}'];
const KEYS = FAMILIES.flatMap((family) => [`${family}1`, `${family}2`]);
const TAGS = ['red', 'blue'];
/** TTLs are multiples of this, so they stay comparable although the clusters' times differ. */
const DAY_MS = 86_400_000;

type Call = (cashe: Cashe) => Promise<unknown>;

function writeOf(random: SeededRandom): Call {
  const family = random.pick(FAMILIES);
  const number = random.below(2);
  const [key, other] = [`${family}${1 + number}`, `${family}${2 - number}`];
  const tag = random.pick(TAGS);
  const value = `${random.below(4)}`;
  const ttlMs = DAY_MS * (1 + random.below(3));
  const version = random.below(4);
  const expiry = random.pick([{}, { ttlMs }, { keepTtl: true }]);
  const terms = random.pick([
    {},
    { ifAbsent: true },
    { ifPresent: true },
    { returnPrevious: true },
  ]);
  const source = `${random.below(100)}`.padEnd(2_000);
  const page = value.padEnd(600, 'page');
  return random.pick<Call>([
    (cashe) => cashe.set(key, page, { ...terms, tags: [tag] }),
    (cashe) => cashe.transaction({ if: [{ key, version }], else: [{ get: other }, { get: key }] }),
    (cashe) => cashe.set(key, value, { ...expiry, ...terms }),
    (cashe) => cashe.set(key, value, { ...expiry, tags: [tag] }),
    (cashe) => cashe.increment(key, 1, { max: 20, ttlMs }),
    (cashe) => cashe.increment(key, -1),
    (cashe) => cashe.delete(key, { returnPrevious: true }),
    (cashe) => cashe.touch(key, { ttlMs: number ? ttlMs : null }),
    (cashe) => cashe.getAndTouch(key, { ttlMs }),
    (cashe) =>
      cashe.transaction({
        if: [{ key, version }],
        else: [{ set: other, value, tags: TAGS }],
      }),
    (cashe) =>
      cashe.transaction({ if: [{ key, version }], else: [{ set: key, value }, { delete: other }] }),
    ({ commands }) => commands.append(key, value),
    ({ commands }) => commands.set(key, value),
    ({ commands }) => commands.hset(key, { [value]: value }),
    ({ commands }) => commands.pexpire(key, ttlMs),
    ({ commands }) => commands.execute(['settags', key, tag]),
    ({ commands }) => commands.rename(key, other),
    ({ commands }) =>
      commands.transaction([
        ['incr', key],
        ['incr', key],
        ['del', other],
      ]),
    ({ commands }) =>
      commands.defineScript(source)([key], [JSON.stringify([['APPEND', other, value]])]),
  ]);
}

function globalWriteOf(random: SeededRandom): Call {
  const args = random.pick([['flushdb'], ['flushall'], ['swapdb', 0, 1]] as const);
  return ({ commands }) => commands.execute(args);
}

function invalidationOf(random: SeededRandom): Call {
  const tag = random.pick(TAGS);
  return (cashe) => cashe.invalidateTag(tag);
}

/** A read may see later writes, so the reads come last. */
function burstOf(random: SeededRandom): Call[] {
  const writes = Array.from({ length: random.pick([0, 1, 3, 25, 40]) }, () =>
    random.chance(0.12) ? invalidationOf(random) : writeOf(random),
  );
  for (const at of writes.keys()) if (random.chance(0.04)) writes[at] = globalWriteOf(random);
  const prefix = random.pick(FAMILIES);
  const last = random.pick<Call>([
    writeOf(random),
    writeOf(random),
    invalidationOf(random),
    invalidationOf(random),
    (cashe) => cashe.clear({ prefix }),
    ({ commands }) => commands.flushdb(),
  ]);
  const reads = KEYS.flatMap((key): Call[] => [
    (cashe) => cashe.getEntry(key),
    ({ commands }) => commands.hgetall(key),
  ]);
  return [...writes, last, ...reads, (cashe) => cashe.count({ prefix })];
}

/** Revisions differ, because the removal of invalidated keys takes some. */
function comparable(result: unknown): string {
  return JSON.stringify(result, (name, value) => {
    if (name === 'ttlMs') return Math.round(value / DAY_MS);
    return /revision/i.test(name) ? value > 0 : value;
  });
}

/** Unlike the meta group, the only shard that this leaves keeps some slots when it is split. */
async function splitAndMerge(scenario: Scenario): Promise<void> {
  const { simulation } = scenario;
  for (const count of [2, 1]) {
    reshard(scenario, new SeededRandom(SEED), 2);
    await simulation.pass(3_000);
    expect(simulation.groups.all.filter(({ ledger }) => ledger.hasSlots)).toHaveLength(count);
  }
}

async function compareBursts(isResharding: boolean): Promise<void> {
  const random = new SeededRandom(SEED);
  const settings = { defaultTtlMs: isResharding ? 0 : 9 * DAY_MS };
  const calm = await startSdk({
    ...settings,
    nodeCount: 1,
    replicationFactor: 1,
    network: links(0.1),
  });
  const { cashe, scenario, settle } = await startSdk(
    { ...settings, network: links(1) },
    'any',
    SEED,
  );
  for (let burst = 0; burst < BURSTS; burst++) {
    const calls = burstOf(random);
    const expected: unknown[] = [];
    for (const call of calls) expected.push(...(await calm.settle([call(calm.cashe)])));
    const fault = isResharding ? reshard : crashLeader;
    if (random.chance(0.2)) {
      scenario.simulation.time.after(random.between(0, 8), () => fault(scenario, random));
    }
    const results = await settle(calls.map((call) => call(cashe)));
    const lines = (all: unknown[]) =>
      all.map((one, at) => `seed ${SEED}, call ${burst}.${at}: ${comparable(one)}`);
    expect(lines(results)).toEqual(lines(expected));
  }
  const { all, meta } = scenario.simulation.groups;
  expect(isResharding ? all.length : meta.ledger.term).toBeGreaterThan(3);
  scenario.simulation.groups.checkStores(scenario.nodes);
}

describe('calls that are not awaited', () => {
  it('have the results of awaited ones through failovers', () => compareBursts(false), TEST_MS);

  it('have the results of awaited ones through resharding', () => compareBursts(true), TEST_MS);

  it.each([
    ['commands', 0],
    ['both kinds', 0.5],
    ['key-value writes', 1],
  ])(
    'keep flushes in their place among %s if the client has missed a split',
    async (_, keyValuePart) => {
      const random = new SeededRandom(SEED);
      for (const [afterMs, before] of [[100], [3_000, splitAndMerge]] as const) {
        const { cashe, scenario, settle } = await startSdk(
          { network: links(1) },
          'any',
          SEED,
          before,
        );
        reshard(scenario, random);
        await scenario.simulation.pass(afterMs);
        const keys = Array.from({ length: 12 }, (_, at) => `key${at}`);
        const count = (key: string): Promise<unknown> =>
          random.chance(keyValuePart)
            ? cashe.increment(key).then((result) => result.count)
            : cashe.commands.incr(key);
        for (let burst = 0; burst < 4; burst++) {
          const calls = [0, 1, 2].flatMap(() => [cashe.commands.flushdb(), ...keys.map(count)]);
          const expected = [0, 1, 2].flatMap(() => ['OK', ...keys.map(() => 1)]);
          expect(await settle(calls)).toEqual(expected);
        }
      }
    },
    TEST_MS,
  );

  /** Alternates between the two kinds on one key, so that all calls share a batch. */
  const mixed = (cashe: Cashe, calls: readonly Call[]): Promise<unknown>[] =>
    calls.flatMap((call) => [cashe.commands.append('k', '1'), call(cashe)]);

  it('return and compare the revisions that their writes get', async () => {
    const { cashe, settle } = await startSdk({});
    const [{ revision }] = (await settle([cashe.set('k', '1')])) as [{ revision: number }];
    const calls = mixed(cashe, [
      () => cashe.transaction({ if: [{ key: 'k', revision: revision + 1, value: '11' }] }),
      () => cashe.set('k', '2', { ifRevision: revision }),
      () => cashe.set('k', '3', { ifRevision: revision + 4 }),
      () =>
        cashe.transaction({
          if: [{ key: 'k', exists: false }],
          else: [{ increment: 'k' }, { get: 'k' }],
        }),
    ]);
    expect(await settle([...calls, cashe.getEntry('k')])).toMatchObject([
      ...[2, { succeeded: true, revision: revision + 2 }],
      ...[3, { applied: false, revision: revision + 3 }],
      ...[4, { applied: true, revision: revision + 5 }],
      ...[2, { results: [{ count: 32 }, '32'] }],
      { value: '32', revision: revision + 7, version: 7 },
    ]);
  });

  it('see an invalidation of their batch reach wildcard tags', async () => {
    const { cashe, scenario, settle } = await startSdk({});
    const tags = [wildcardTag('row:')];
    await settle([cashe.setMany({ stored: '5', edited: '5' }, { tags })]);
    const calls = mixed(cashe, [
      () => cashe.set('k', '1', { tags }),
      () => cashe.invalidateTag('rows:1'),
      () => cashe.invalidateTags(['other', 'row:1']),
      () => cashe.increment('stored'),
      () => cashe.commands.incr('edited'),
      () => cashe.transaction({ if: [{ key: 'k', version: 3 }] }),
    ]);
    expect(await settle([...calls, cashe.get('k')])).toMatchObject([
      ...[1, { applied: true }, 2, undefined, 3, undefined],
      ...[1, { count: 1 }, 2, 1, 3, { succeeded: true }, '111'],
    ]);
    scenario.simulation.groups.checkStores(scenario.nodes);
  });

  it('need the permissions of awaited ones', async () => {
    const { cashe, scenario, settle } = await startSdk({});
    const grants = [
      { verb: 'read', prefix: 'k' },
      { verb: 'write', prefix: 'k' },
    ] as const;
    const bindings = [{ principal: 'client/*', role: 'own' }];
    const policy = { roles: [{ name: 'own', grants }], bindings, tokens: [] };
    const leader = await scenario.leader();
    await scenario.response((done) =>
      leader.calls?.admin(
        { kind: 'setAccess', policy, expectedRevision: 1 },
        OPERATOR,
        3_000,
        done,
      ),
    );
    const calls = mixed(cashe, [
      () => cashe.invalidateTag('theirs'),
      () => cashe.set('theirs', '1'),
      () => cashe.increment('k'),
    ]);
    const denied = expect.stringMatching(/^PERMISSION_DENIED.*theirs/);
    expect(await settle(calls)).toMatchObject([1, denied, 2, denied, 3, { count: 112 }]);
  });

  it('keep the tags of a key that replaces a lock in a nearly full cache', async () => {
    const { cashe, settle } = await startSdk({ eviction: 'volatile-lru', entriesMax: 200 });
    await settle(Array.from({ length: 196 }, (_, at) => cashe.set(`lasting${at}`, '1')));
    await settle([cashe.commands.execute(['set', 'job', 'token', 'nx', 'px', DAY_MS])]);
    const calls = mixed(cashe, [
      () => cashe.increment('k'),
      () => cashe.delete('job'),
      () => cashe.set('job', 'done', { ttlMs: DAY_MS, tags: ['red'] }),
      () => cashe.increment('k'),
    ]);
    expect((await settle([...calls, cashe.get('job')])).at(-1)).toBe('done');
    expect((await settle([cashe.invalidateTag('red'), cashe.has('job')]))[1]).toBe(false);
  });

  it('keep their order and their errors if the leader cannot mix one', async () => {
    const { cashe, settle } = await startSdk({
      eviction: 'noeviction',
      entriesMax: 1,
      valueBytesMax: 128 * 1024,
    });
    const large = 'x'.repeat(70_000);
    const calls = mixed(cashe, [
      () => cashe.set('k', large),
      () => cashe.set('no room', '1'),
      () =>
        cashe
          .set('k', '', { returnPrevious: true })
          .then((result) => JSON.stringify(result).includes(`${large}11"`)),
      () => cashe.increment('k'),
      () => cashe.increment('k'),
    ]);
    expect(await settle(calls)).toMatchObject([
      ...[1, { applied: true }, 70_001, expect.stringMatching(/^RESOURCE_EXHAUSTED/)],
      ...[70_002, true, 1, { count: 2 }, 2, { count: 22 }],
    ]);
  });
});

// The calls that an SDK client has waiting cost a few sequential commits, whatever their mix. All
// links have the same latency, so a burst's virtual time divided by that of one write counts them.
import { Cashe } from '@cashe/client';
import { commandTable } from '@cashe/client/parts';
import { describe, expect, it, jest } from '@jest/globals';
import { links, startSdk } from '../support/sdk-scenario.js';

const COMMITS_MAX = 8;
/** Enough to exceed the limit if each request costs even half a commit. */
const REQUESTS = 20;
/** For calls of which only a few may fit in a batch. */
const MANY_REQUESTS = 100;
const TEST_MS = 240_000;

type Call = (cashe: Cashe, key: string) => Promise<unknown>;
type Calls = Record<string, Call>;

const incrementing = (key: string) => JSON.stringify([['INCR', key]]);

const writes: Calls = {
  increment: (cashe, key) => cashe.increment(key),
  invalidateTag: (cashe, key) => cashe.invalidateTag(key),
  'commands.append': ({ commands }, key) => commands.append(key, '1'),
};
const moreWrites: Calls = {
  set: (cashe, key) => cashe.set(key, '1', { tags: [key] }),
  delete: (cashe, key) => cashe.delete(key),
  touch: (cashe, key) => cashe.touch(key, { ttlMs: 1e7 }),
  transaction: (cashe, key) =>
    cashe.transaction({ if: [{ key, version: 0 }], else: [{ set: key, value: '1' }] }),
  publish: (cashe, key) => cashe.publish(key, 'text'),
  'commands.transaction': ({ commands }, key) => commands.transaction([['incr', key]]),
  'commands.defineScript': ({ commands }, key) =>
    commands.defineScript('s')([key], [incrementing(key)]),
};
const methods: Calls = {
  ...writes,
  ...moreWrites,
  get: (cashe, key) => cashe.get(key),
  'get of 100 KB': (cashe) => cashe.get('large'),
  'commands.get of 100 KB': ({ commands }) => commands.get('large'),
  getEntry: (cashe, key) => cashe.getEntry(key),
  getOrSet: (cashe, key) => cashe.getOrSet(key, () => '1'),
  getOrSetMany: (cashe, key) => cashe.getOrSetMany([key], () => new Map([[key, '1']])),
  invalidateTags: (cashe, key) => cashe.invalidateTags([`a${key}`, `b${key}`]),
  getForLoad: (cashe, key) => cashe.getForLoad(key),
  setLoaded: async (cashe, key) =>
    cashe.setLoaded(`l${key}`, '1', (await cashe.getForLoad(`l${key}`)).loadToken),
  has: (cashe, key) => cashe.has(key),
  ttl: (cashe, key) => cashe.ttl(key),
  getAndTouch: (cashe, key) => cashe.getAndTouch(key, { ttlMs: 1e7 }),
  count: (cashe, prefix) => cashe.count({ prefix }),
  scan: (cashe, prefix) => cashe.scan({ prefix }).next(),
  setMany: (cashe, key) => cashe.setMany({ [key]: '1', other: '1' }),
  getMany: (cashe, key) => cashe.getMany([key, 'other']),
  deleteMany: (cashe, key) => cashe.deleteMany([key, 'other']),
  namespace: (cashe, key) => cashe.namespace('space').set(key, 1),
  elected: (cashe, key) => cashe.elected(key),
  'commands.scanIterator': ({ commands }) => commands.scanIterator({ count: 1000 }).next(),
  'three kinds': (cashe, key) =>
    Promise.all([
      cashe.commands.hset(`h${key}`, { f: 1 }),
      cashe.invalidateTag(key),
      cashe.increment(key),
    ]),
};

const globalWrites: Calls = {
  flushdb: ({ commands }) => commands.flushdb(),
  flushall: ({ commands }) => commands.flushall(),
  swapdb: ({ commands }) => commands.execute(['swapdb', 0, 1]),
  'function flush': ({ commands }) => commands.execute(['function', 'flush']),
  'transaction with a flush': ({ commands }, key) =>
    commands.transaction([['flushdb'], ['incr', key]]),
};

const touchSession: Call = (cashe, key) => cashe.getAndTouch(key, { ttlMs: 1e7 });
const returning: Calls = {
  getAndTouch: touchSession,
  returnPrevious: (cashe, key) => cashe.set(key, '1', { returnPrevious: true }),
  'transaction with get': (cashe, key) =>
    cashe.transaction({
      if: [{ key, version: 0 }],
      else: [{ get: key }, { set: `{${key}}`, value: '1' }],
    }),
};
const heavyCalls: Calls = {
  ...returning,
  count: (cashe, prefix) => cashe.count({ prefix }),
  'set and clear': (cashe, key) => Promise.all([cashe.set(key, '1'), cashe.clear({ prefix: key })]),
};
const append: Call = ({ commands }, key) => commands.append(key, '1');
const rateLimit: Call = (cashe) =>
  Promise.all([cashe.increment('rate'), cashe.commands.expire('rate', 9999)]);
const companions: Calls = {
  nothing: async () => undefined,
  append,
  'a command on another key': ({ commands }, key) => commands.incr(`other${key}`),
  rateLimit,
  'three kinds': (cashe, key) => methods['three kinds']!(cashe, `other${key}`),
};
/** A value that repeats no part of itself or of another key's. */
const sessionOf = (key: string, bytes = 10_000): string =>
  Array.from({ length: bytes / 100 }, (_, at) => `${key}${at}`.padEnd(100)).join('');

/** These are listed in docs/reference/guarantees.md#what-a-call-waits-for. */
const exemptMethods = ['clear', 'lock', 'tryLock', 'withLock', 'elect', 'register'];
const isExempt = (flags: string): boolean => /t/i.test(flags);
const withoutBatches =
  'constructor commands watch subscribe followElected scope stats status onStatus close ' +
  'cached dependOn doNotCache addSource grpc admin';

/** Only the keys are valid arguments, but an error reply takes the same way as any other. */
const tableCommands: Calls = Object.fromEntries(
  commandTable.flatMap(([names, flags, , , , countAt]) =>
    (isExempt(flags) ? [] : names.split(' ')).map((name): [string, Call] => [
      name.toUpperCase(),
      ({ commands }, key) => {
        const counted = [...Array<string>(Math.max(0, countAt - 1)).fill(key), '1', key];
        const args = flags.includes('s')
          ? ['streams', key, '0']
          : countAt
            ? counted
            : [key, '9999'];
        return commands.execute([name, ...args]).catch((error) => {
          if (error.replyCode === undefined) throw error;
        });
      },
    ]),
  ),
);

/** Returns the pairs that fail or take too many commits. */
async function slowPairs(
  { cashe, scenario, settle }: Awaited<ReturnType<typeof startSdk>>,
  [firsts, seconds]: readonly [Calls, Calls],
  keyCount: number,
  requests = REQUESTS,
  initial: (key: string) => string = () => '1',
): Promise<string[]> {
  const { time } = scenario.simulation;
  const keys = Array.from({ length: requests }, (_, at) => `key${at % keyCount}.`);
  const slow: string[] = [];
  await settle([cashe.set('large', 'x'.repeat(100_000))]);
  const startMs = time.nowMs;
  await settle([cashe.set('one', '1')]);
  const commitMs = time.nowMs - startMs;
  for (const [firstName, first] of Object.entries(firsts)) {
    for (const [secondName, second] of Object.entries(seconds)) {
      await settle(Array.from(new Set(keys), (key) => cashe.set(key, initial(key))));
      const sinceMs = time.nowMs;
      const results = await settle(keys.flatMap((key) => [first(cashe, key), second(cashe, key)]));
      const commits = Math.round((time.nowMs - sinceMs) / commitMs);
      // One call of a pair may leave a value that the other rejects.
      const error = results.find((one) =>
        /^[A-Z_]+: (?!.*(WRONGTYPE|integer|counter|collection|overflow))/.test(`${one}`),
      );
      if (commits > COMMITS_MAX || error)
        slow.push(`${firstName} + ${secondName}: ${error ?? commits}`);
    }
  }
  return slow;
}

describe('a burst takes at most 8 commits', () => {
  const cluster = { network: links(2), diskMs: 0.01, syncMs: 0.01, valueBytesMax: 128 * 1024 };
  const roomy = { ...cluster, blockBytesMax: 2 ** 23, segmentBytes: 2 ** 25, walBytesMax: 2 ** 28 };

  it('is checked for every method', () => {
    const known = [...Object.keys(methods), ...exemptMethods, ...withoutBatches.split(' ')];
    const names = Object.getOwnPropertyNames(Cashe.prototype);
    expect(names.filter((name) => !known.includes(name))).toEqual([]);
  });

  it.each([
    ['each method on one key', 1, 'leader', [{ ...writes, ...moreWrites }, methods], 1],
    ['each method on many keys', 1, 'follower', [writes, methods], REQUESTS],
    ['each method on three shards', 3, 'leader', [writes, methods], 2],
    ['each write on all keys', 1, 'follower', [methods, globalWrites], 2],
    ['each command', 1, 'leader', [writes, tableCommands], 1],
  ] as const)(
    'if it pairs a write with %s',
    async (_, shardCount, way, pairs, keyCount) => {
      const sdk = await startSdk({ ...cluster, shardCount }, way);
      // A write must wait for every invalidation of its own tag.
      const inTurns = ['invalidateTag + set', 'set + invalidateTag', 'set + three kinds']
        .filter((pair) => pair.split(' + ').every((name, at) => name in pairs[at]))
        .map((pair) => expect.stringMatching(`^${pair.replace('+', '[+]')}: \\d+$`));
      expect(await slowPairs(sdk, pairs, keyCount)).toEqual(inTurns);
    },
    TEST_MS,
  );

  it.each([1, MANY_REQUESTS])(
    'if many of its calls return values or scan, on %i keys',
    async (keyCount) => {
      const sdk = await startSdk(roomy);
      const pairs = [heavyCalls, companions] as const;
      expect(await slowPairs(sdk, pairs, keyCount, MANY_REQUESTS, sessionOf)).toEqual([]);
    },
    TEST_MS,
  );

  it(
    'if it clears different prefixes among calls that name their keys',
    async () => {
      const clear: Call = (cashe, key) =>
        Promise.all([cashe.set(key, '1'), cashe.clear({ prefix: key })]);
      const { 'three kinds': _invalidates, ...naming } = companions;
      const pairs = [{ clear }, naming] as const;
      const sdk = await startSdk(roomy);
      expect(await slowPairs(sdk, pairs, MANY_REQUESTS, MANY_REQUESTS, sessionOf)).toEqual([]);
    },
    TEST_MS,
  );

  it.each([1, REQUESTS])(
    'if its calls return values of 100 KB, on %i keys',
    async (keyCount) => {
      const sdk = await startSdk(roomy);
      const pageOf = (key: string) => sessionOf(key, 100_000);
      expect(await slowPairs(sdk, [returning, companions], keyCount, REQUESTS, pageOf)).toEqual([]);
    },
    TEST_MS,
  );

  it.each([
    ['many keys that commands change', 25, append],
    ['many keys in a mixed batch', 100, companions['three kinds']!],
    ['one key that commands change', 1, append],
    ['many keys beside a mixed batch', 100, rateLimit],
  ])(
    'and does not log the values that it returns of %s',
    async (_, keyCount, other) => {
      const { cashe, scenario, settle } = await startSdk(roomy);
      const keys = Array.from({ length: 100 }, (_, at) => `key${at % keyCount}.`);
      await settle(Array.from(new Set(keys), (key) => cashe.set(key, sessionOf(key))));
      const { ledger } = scenario.simulation.groups.meta;
      const [since, applied] = [ledger.index, jest.spyOn(ledger, 'applied')];
      const results = await settle(
        keys.flatMap((key) => [touchSession(cashe, key), other(cashe, key)]),
      );
      const values = keys.map(
        (key, at) => sessionOf(key) + '1'.repeat(other === append ? at / keyCount : 0),
      );
      expect(results.filter((_, at) => at % 2 === 0)).toEqual(values);
      const sizes = new Map(applied.mock.calls.map(([, { index, data }]) => [index, data.length]));
      const logged = [...sizes].reduce((sum, [index, size]) => sum + (index > since ? size : 0), 0);
      expect(logged).toBeGreaterThan(0);
      expect(logged).toBeLessThan(values.join('').length / 8);
    },
    TEST_MS,
  );
});

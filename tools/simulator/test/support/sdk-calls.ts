// Random calls of every data method of the SDK, on a few keys that lie in different shards.
import { type Cashe, wildcardTag } from '@cashe/client';
import type { SeededRandom } from '../../src/environment/random.js';

const FAMILIES = ['{a}', '{b}', '{c}', '{d}'];
export const KEYS: readonly string[] = FAMILIES.flatMap((one) => [`${one}:1`, `${one}:2`]);
const TAGS = ['red', wildcardTag('blue:')];
/** TTLs are multiples of this, so they stay comparable although the clusters' times differ. */
export const DAY_MS = 86_400_000;

function argumentsOf(random: SeededRandom) {
  const family = random.pick(FAMILIES);
  const number = random.below(2);
  const key = `${family}:${1 + number}`;
  const ttlMs = DAY_MS * (1 + random.below(3));
  return {
    family,
    key,
    /** Has the slot of `key`. */
    near: `${family}:${2 - number}`,
    far: random.pick(KEYS.filter((one) => one !== key)),
    tag: random.pick(TAGS),
    value: `${random.below(4)}`,
    ttlMs,
    exists: random.chance(0.5),
    expiry: random.pick([{}, { ttlMs }, { keepTtl: true }]),
    terms: random.pick([{}, { ifAbsent: true }, { ifPresent: true }, { returnPrevious: true }]),
    scriptId: random.below(100),
  };
}

/** `peer` is another client of the same cluster. */
type Method = (
  cashe: Cashe,
  given: ReturnType<typeof argumentsOf>,
  peer: Cashe,
) => Promise<unknown>;
/** A name begins with that of the SDK's method. */
type Methods = Readonly<Record<string, Method>>;

export interface Call {
  readonly text: string;
  readonly isWrite: boolean;
  run(cashe: Cashe, peer: Cashe): Promise<unknown>;
}

const keyWrites: Methods = {
  set: (cashe, { key, value, expiry, terms }) => cashe.set(key, value, { ...expiry, ...terms }),
  'set with a tag': (cashe, { key, value, expiry, tag }) =>
    cashe.set(key, value, { ...expiry, tags: [tag] }),
  'set of a page': (cashe, { key, value, terms, tag }) =>
    cashe.set(key, value.padEnd(600, 'page'), { ...terms, tags: [tag] }),
  setMany: (cashe, { key, far, value, tag }) =>
    cashe.setMany({ [key]: value, [far]: value }, { tags: [tag] }),
  namespace: (cashe, { family, value }) => cashe.namespace(family).set('1', Number(value)),
  increment: (cashe, { key, ttlMs }) => cashe.increment(key, 1, { max: 20, ttlMs }),
  delete: (cashe, { key }) => cashe.delete(key, { returnPrevious: true }),
  deleteMany: (cashe, { key, far }) => cashe.deleteMany([key, far]),
  touch: (cashe, { key, exists, ttlMs }) => cashe.touch(key, { ttlMs: exists ? ttlMs : null }),
  getAndTouch: (cashe, { key, ttlMs }) => cashe.getAndTouch(key, { ttlMs }),
  transaction: (cashe, { key, near, value }) =>
    cashe.transaction({
      if: [{ key, version: 0 }],
      else: [{ get: key }, { set: near, value, tags: TAGS }],
    }),
  'commands.append': ({ commands }, { key, value }) => commands.append(key, value),
  'commands.hset': ({ commands }, { key, value }) => commands.hset(key, { [value]: value }),
  'commands.pexpire': ({ commands }, { key, ttlMs }) => commands.pexpire(key, ttlMs),
  'commands.execute': ({ commands }, { key, tag }) => commands.execute(['settags', key, tag]),
  'commands.rename': ({ commands }, { key, far }) => commands.rename(key, far),
  'commands.copy': ({ commands }, { key, far }) => commands.execute(['copy', key, far, 'replace']),
  'commands.mset': ({ commands }, { key, far, value }) =>
    commands.mset({ [key]: value, [far]: value }),
  'commands.del': ({ commands }, { key, far }) => commands.execute(['del', key, far]),
  'commands.transaction': ({ commands }, { key, far }) =>
    commands.transaction([
      ['incr', key],
      ['del', far],
    ]),
  'commands.defineScript': ({ commands }, { key, near, value, scriptId }) =>
    commands.defineScript(`${scriptId}`.padEnd(2_000))(
      [key],
      [JSON.stringify([['APPEND', near, value]])],
    ),
  'commands.eval': ({ commands }, { key, far, value }) =>
    commands.execute(['eval', 's', 2, key, far, JSON.stringify([['APPEND', far, value]])]),
};

const invalidations: Methods = {
  invalidateTag: (cashe, { tag }) => cashe.invalidateTag(tag),
  invalidateTags: (cashe, { tag, value }) =>
    cashe.invalidateTags([value, `blue:${value}`, `${tag}.`]),
};

/** Returns the values of all keys, in whichever shard they are. */
function sorted({ commands }: Cashe, name: string): Promise<unknown> {
  return Promise.all([
    commands.execute(['del', 'names']),
    commands.execute(['rpush', 'names', ...KEYS]),
    commands.execute([name, 'names', 'by', 'nosort', 'get', '*']),
  ]);
}

const clears: Methods = {
  clear: (cashe, { family }) => cashe.clear({ prefix: family }),
  'clear of all keys': (cashe) => cashe.clear({ all: true }),
};
const wideWrites: Methods = {
  ...clears,
  'commands.flushdb': ({ commands }) => commands.flushdb(),
  'commands.flushall': ({ commands }) => commands.flushall(),
  'commands.swapdb': ({ commands }) => commands.execute(['swapdb', 0, 1]),
  'commands.sort': (cashe) => sorted(cashe, 'sort'),
};

/** Whichever later writes these see, they see a state that their key has had. */
const keyReads: Methods = {
  get: (cashe, { key }) => cashe.get(key),
  scope: (cashe, { key }) => cashe.scope(() => cashe.get(key)),
  getEntry: (cashe, { key }) => cashe.getEntry(key),
  has: (cashe, { key }) => cashe.has(key),
  ttl: (cashe, { key }) => cashe.ttl(key).then((ttlMs) => ({ ttlMs })),
  elected: (cashe, { key }) => cashe.elected(key),
  publish: (cashe, { key }, peer) => cashe.publish('changed', key).then(() => peer.getEntry(key)),
  'commands.hgetall': ({ commands }, { key }) => commands.hgetall(key),
  'commands.hscanIterator': ({ commands }, { key }) => allOf(commands.hscanIterator(key)),
  'commands.sscanIterator': ({ commands }, { key }) => allOf(commands.sscanIterator(key)),
  'commands.zscanIterator': ({ commands }, { key }) => allOf(commands.zscanIterator(key)),
  'commands.watch': ({ commands }, { key, far }) =>
    Promise.all([commands.watch(key, far), commands.get(key)]).then(([, value]) => value),
  'commands.eval_ro': ({ commands }, { key, near }) =>
    commands.execute(['eval_ro', 's', 1, key, JSON.stringify([['GET', near]])]),
};

/** These could see the later writes of different keys in any order, so no write follows them. */
const lastReads: Methods = {
  getMany: (cashe, { key, far }) => cashe.getMany([key, far]),
  getOrSet: (cashe, { key }) => cashe.getOrSet(key, () => undefined),
  getOrSetMany: (cashe, { key, far }) => cashe.getOrSetMany([key, far], () => new Map()),
  getForLoad: (cashe, { key }) => cashe.getForLoad(key).then(({ entry }) => entry),
  // A failover voids a real token at any time, so only a rejected one has a definite result.
  setLoaded: (cashe, { key, value }) => cashe.setLoaded(key, value, 'void'),
  count: (cashe, { family }) => cashe.count({ prefix: family }),
  scan: (cashe, { family }) => allOf(cashe.scan({ prefix: family })),
  'commands.mget': ({ commands }) => commands.execute(['mget', ...KEYS]),
  // DBSIZE would not do, because it counts keys that have yet to be reclaimed.
  'commands.keys': async ({ commands }) => (await commands.keys('*')).sort(),
  'commands.scanIterator': async ({ commands }) =>
    [...new Set(await allOf(commands.scanIterator({ count: 1000 })))].sort(),
  'commands.transaction of reads': ({ commands }) =>
    commands.transaction(KEYS.map((key) => ['type', key])),
};
const sortedRead: Methods = { 'commands.sort_ro': (cashe) => sorted(cashe, 'sort_ro') };

async function allOf<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

export const drawnMethods: readonly string[] = [
  keyWrites,
  invalidations,
  wideWrites,
  keyReads,
  lastReads,
].flatMap((methods) => Object.keys(methods).map((name) => name.split(' ')[0]!));

export function burstOfClears(random: SeededRandom): Call[] {
  return burstOf(random, [clears, clears, clears, clears]);
}

export function burstOf(random: SeededRandom, more: readonly Methods[] = []): Call[] {
  const draw = (methods: Methods): Call => {
    const [name, method] = random.pick(Object.entries(methods));
    const given = argumentsOf(random);
    return {
      text: `${name} (${given.key} ${given.far} ${given.tag})`,
      isWrite: methods !== keyReads && methods !== lastReads,
      run: (cashe, peer) => method(cashe, given, peer),
    };
  };
  const kinds = [invalidations, keyReads, ...Array<Methods>(5).fill(keyWrites), ...more];
  if (random.chance(0.4)) kinds.push(wideWrites);
  const calls = Array.from({ length: random.pick([2, 4, 8, 24]) }, () => draw(random.pick(kinds)));
  if (random.chance(0.2)) calls.push(draw(sortedRead));
  return [...calls, ...[keyReads, lastReads, lastReads].map(draw)];
}

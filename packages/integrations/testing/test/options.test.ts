// Every public call rejects what it does not understand before it sends anything. The cluster is
// stopped, so a call that does send something fails with another error.
import { Cashe } from '@cashe/client';
import { afterAll, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const cashe = cluster.connect();
const users = cashe.namespace('users', { ttlMs: 60_000 });
const { commands } = cashe;
cluster.stop();
afterAll(() => cluster.close());

/** Resolves to the message of the call's INVALID_ARGUMENT, and otherwise says what it did. */
async function rejection(call: () => unknown): Promise<string> {
  const outcome = (async () => {
    const result = call();
    await (Symbol.asyncIterator in Object(result) ? result[Symbol.asyncIterator]().next() : result);
  })().then(
    () => 'accepted',
    (error) => (error.code === 'INVALID_ARGUMENT' ? error.message : `failed: ${error}`),
  );
  return Promise.race([outcome, new Promise((resolve) => setImmediate(resolve, 'sent'))]);
}

function methodsOf(prototype: object): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
    .map(([name]) => name);
}

const run = () => '1';
const member = { group: 'g', consumer: 'c' };

const named =
  'get getEntry getForLoad has delete touch getAndTouch ttl invalidateTag lock elected ' +
  'tryLock followElected namespace subscribe';

/** The arguments that precede the options of each method, or null if it takes no options. */
const argumentsOf = {
  ...Object.fromEntries(named.split(' ').map((name) => [name, ['k']])),
  ...{ addSource: [], clear: [], count: [], scan: [], watch: [], keys: [], entries: [] },
  ...{ set: ['k', 'v'], publish: ['k', 'v'], increment: ['k', 1], setLoaded: ['k', 'v', 't'] },
  register: ['k', 'v'],
  live: [],
  ...{ setMany: [{ k: 'v' }], getMany: [['k']], deleteMany: [['k']], invalidateTags: [['t']] },
  ...{ cached: ['k', run], getOrSet: ['k', run], getOrSetMany: [['k'], run] },
  ...{ withLock: ['k', run], elect: ['k', run], transaction: [{ then: [{ get: 'k' }] }] },
  ...{ dependOn: null, doNotCache: null, scope: null, stats: null },
  ...{ status: null, onStatus: null, close: null },
};

const callsOf = (name: string, target: object, methods: string[]) =>
  methods
    .filter((method) => argumentsOf[method] !== null)
    .map((method) => [
      `${name}.${method}`,
      (given) => target[method](...argumentsOf[method], given),
    ]);

const calls = [
  ...callsOf('cashe', cashe, methodsOf(Cashe.prototype)),
  ...callsOf('namespace', users, methodsOf(Object.getPrototypeOf(users))),
  ...Object.keys(cashe.admin).map((name) => [
    `admin.${name}`,
    (given) => cashe.admin[name]({}, given),
  ]),
  ['commands.with', (given) => commands.with(given)],
  ['commands.execute', (given) => commands.execute(['GET', 'k'], given)],
  ['commands.transaction', (given) => commands.transaction([['GET', 'k']], given)],
  ['commands.defineScript', (given) => commands.defineScript('return 1', given)],
  ['a script', (given) => commands.defineScript('return 1')([], [], given)],
  ['commands.consume', (given) => commands.consume('k', given)],
  ['commands.work', (given) => commands.work('k', given, run)],
  ['stop of a worker', (given) => commands.work('k', { ...member, onError: run }, run).stop(given)],
  ['TestCluster', (given) => new TestCluster(given)],
  ['connect of a TestCluster', (given) => cluster.connect(given)],
];

describe.each(calls)('%s', (_, call) => {
  it('rejects an unknown option, whatever its value', async () => {
    for (const region of ['eu', 0, false, null]) {
      expect(await rejection(() => call({ region }))).toMatch(
        /has no option "region"; it takes \w/,
      );
    }
  });

  it('rejects an invalid value of each of its options', async () => {
    const [, names] = (await rejection(() => call({ region: 'eu' }))).split('it takes ');
    for (const name of names.split(', ')) {
      const message = await rejection(() => call({ [name]: Symbol('invalid') }));
      expect(message).toMatch(new RegExp(`${name} of .* must be .*, not a symbol`));
    }
  });

  it('rejects anything but an object in place of the options', async () => {
    for (const given of [0, 500, '', 'k', false, null, [], new Map(), new Set()]) {
      expect(await rejection(() => call(given))).toMatch(/takes its options as an object/);
    }
  });
});

it('rejects an unknown option of every command, after any number of arguments', async () => {
  const checked = calls.map(([name]) => name);
  for (const name of methodsOf(Object.getPrototypeOf(commands))) {
    if (checked.includes(`commands.${name}`) || name === 'runUnit') continue;
    const iterator = name.match(/^(.?)scanIterator$/);
    for (const count of iterator ? [iterator[1].length] : [0, 1, 2, 3, 4, 5, 6]) {
      const given = [...Array(count).fill('1'), { region: true }];
      const message = await rejection(() => commands[name](...given));
      expect(`${name} ${count}: ${message}`).toMatch(/: INVALID_ARGUMENT/);
    }
  }
});

it.each([
  [() => cashe.clear({ all: true, database: 1 }), 'only commands.with({ database })'],
  [() => cashe.set('k', 'v', { ttl: 60, ttlMs: 60_000 }), 'did you mean ttlMs, which is in'],
  [() => cashe.set('k', 'v', { GET: true }), 'did you mean returnPrevious?'],
  [() => cashe.setMany([{ key: 'k', value: 'v', id: 7 }]), 'an entry of setMany has no option'],
  [() => cashe.setMany([{ key: 'k', value: 'v', revision: 7 }]), 'has no option "revision"'],
  [() => cashe.transaction({ then: [{ set: 'k', value: 'v', id: 7 }] }), 'has no option "id"'],
  [() => cashe.namespace('n', { defaultTtlMs: 5 }), 'did you mean ttlMs'],
  [() => cashe.namespace('n', { timeoutMs: 5 }), 'give timeoutMs to connect or to each call'],
  [() => cashe.namespace('n', { maxEntries: 5 }), 'cache.max_bytes'],
  [() => cashe.withLock('k', { ttlMs: 5 }), 'withLock needs a function'],
  [() => users.get('k', { as: 'string' }), "the namespace's codec decides"],
  [() => users.keys({ delimiter: '/' }), 'has no option "delimiter"'],
  [() => users.setMany([['k', 1, 5_000]]), 'for a TTL, use { key, value, ttlMs }'],
  [() => users.watch({ key: 'k', prefix: 'p' }), 'key cannot be combined with prefix'],
  [() => commands.with({ abortSignal: AbortSignal.abort() }), 'did you mean signal?'],
  [() => commands.set('k', 'v', { condition: 'NX' }), 'did you mean nx?'],
  [() => commands.set('k', 'v', { expiration: { type: 'PXAT', value: 1 } }), 'did you mean pxAt?'],
  [() => commands.zrange('k', 0, 1, { BY: 'SCORE' }), 'did you mean byScore?'],
  [() => commands.consume('k', { ...member, database: 1 }), 'give it to commands.with'],
  [() => new TestCluster({ capacty: 5 }), 'did you mean capacity?'],
])('names the right spelling or place: %#', async (call, advice) => {
  expect(await rejection(call)).toContain(advice);
});

it('takes undefined and null as not set, and a decimal string as its number', async () => {
  const other = new TestCluster();
  const client = other.connect({ endpoints: ['a:1'], timeoutMs: '40000' });
  const unset = { timeoutMs: null, signal: null, as: null, region: undefined };
  expect(await client.get('k', unset)).toBe(undefined);
  other.stop();
  const failed = [];
  const reads = [
    client.get('k').catch(() => failed.push('default')),
    client.get('k', { timeoutMs: '20000' }).catch(() => failed.push('own')),
  ];
  await other.advance('1000');
  expect(failed).toEqual([]);
  await other.advance(40_000);
  await Promise.all(reads);
  expect(failed).toEqual(['own', 'default']);
  await other.close();
});

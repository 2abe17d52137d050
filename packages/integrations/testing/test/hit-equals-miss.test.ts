// A hit returns what the miss returned, and each caller owns its value: every codec, with every way
// to load.
import {
  bytesCodec,
  type Cashe,
  jsonCodec,
  messagePackCodec,
  richJsonCodec,
  textCodec,
} from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import * as msgpack from '@msgpack/msgpack';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});
afterEach(() => cluster.close());

const anything = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
/** Large enough not to be a part of Node's pool, which a reader would copy anyway. */
const bytes = () => Buffer.alloc(5_000, 'a');
const row = () => ({ list: [1] });
const file = () => ({ body: bytes() });
const codecs = [
  ['the default codec', {}, row],
  ['jsonCodec', { codec: jsonCodec() }, () => ({ at: new Date(0), ...row() })],
  ['richJsonCodec', { codec: richJsonCodec() }, file],
  ['textCodec', { codec: textCodec }, () => 'text'],
  ['bytesCodec', { codec: bytesCodec }, bytes],
  ['messagePackCodec', { codec: messagePackCodec(msgpack) }, file],
] as const;

type Open = (cashe: Cashe, options, load: () => unknown) => () => Promise<unknown>;
const loadMany = (load) => async () => ({ k: await load() });
const ofClient: Record<string, Open> = {
  getOrSet: (cashe, options, load) => () => cashe.getOrSet('k', load, options),
  getOrSetMany: (cashe, options, load) => () => cashe.getOrSetMany(['k'], loadMany(load), options),
};
const ofCodec: Record<string, Open> = {
  getOrSet(cashe, options, load) {
    const space = cashe.namespace('n', options);
    return () => space.getOrSet('k', load);
  },
  getOrSetMany(cashe, options, load) {
    const space = cashe.namespace('n', options);
    return () => space.getOrSetMany(['k'], loadMany(load));
  },
  'getOrSet with a schema': (cashe, options, load) =>
    ofCodec.getOrSet(cashe, { ...options, schema: anything }, load),
  'a cached function': (cashe, options, load) => cashe.cached('f', async () => load(), options),
};

/** Shows the types too, in which a Buffer and a Uint8Array differ. */
function shown(value: unknown): string {
  if (ArrayBuffer.isView(value)) return `${value.constructor.name} ${Buffer.from(value)}`;
  if (typeof value !== 'object') return `${typeof value} ${value}`;
  const members = Object.entries(value).map(([name, member]) => `${name}: ${shown(member)}`);
  return `${value.constructor.name} {${members}}`;
}

function overwrite(value: unknown): void {
  if (ArrayBuffer.isView(value)) value.fill(0x7a);
  else if (typeof value === 'object') {
    Object.values(value).forEach(overwrite);
    value.edited = true;
  }
}

async function expectEqualAndOwn(open: Open, options: object, make: () => unknown): Promise<void> {
  const loaded = [];
  const load = () => loaded[loaded.push(make()) - 1];
  const [read, readElsewhere] = [0, 1].map(() => open(cluster.connect(), options, load));
  async function use(get: () => Promise<unknown>): Promise<string> {
    const value = await get();
    const text = shown(value);
    overwrite([value, loaded]);
    return text;
  }
  const seen = await Promise.all([read, read, read].map(use));
  await cluster.advance(1_000);
  for (const get of [read, read, read, readElsewhere]) seen.push(await use(get));
  expect([new Set(seen).size, loaded.length]).toEqual([1, 1]);
  await cluster.connect().clear({ all: true });
}

const variants = [false, true].flatMap((storeInBackground) => [
  { storeInBackground },
  { storeInBackground, lock: 'cluster' },
]);
const variantsFor = (way: string) => variants.filter(({ lock }) => !(lock && /Many/.test(way)));

describe.each(Object.entries(ofCodec))('%s', (way, open) => {
  it.each(codecs)(
    'gives equal values of their own to all callers, with %s',
    async (_, codec, make) => {
      for (const variant of variantsFor(way)) {
        for (const near of [false, true])
          await expectEqualAndOwn(open, { ...codec, ...variant, near }, make);
      }
    },
  );
});

it.each(Object.entries(ofClient))("does so with the client's own %s", async (way, open) => {
  for (const variant of variantsFor(way)) {
    for (const as of ['string', 'bytes']) await expectEqualAndOwn(open, { ...variant, as }, bytes);
  }
});

it('rejects a write whose schema needs a Buffer, which no read returns', async () => {
  const validate = (value) =>
    Buffer.isBuffer(value) ? { value } : { issues: [{ message: 'no' }] };
  const schema = { '~standard': { ...anything['~standard'], validate } };
  const files = cluster.connect().namespace('files', { codec: bytesCodec, schema });
  await expect(files.set('k', bytes())).rejects.toThrow('could not be read back');
});

it.each([
  [2_000, 2_000],
  [7_200_000, 3_600_000],
  [0, 3_600_000],
])(
  "gives loaded values, if the cluster's default TTL is %i ms, %i ms",
  async (defaultTtlMs, ms) => {
    const cashe = cluster.connect();
    await cashe.getOrSet('before', () => 'v');
    await cashe.admin.changeSettings({ changes: { defaultTtlMs } });
    let loads = 0;
    const inner = cashe.cached('inner', async () => ++loads);
    const outer = cashe.cached('outer', () => inner(), { ttlMs: null });
    await outer();
    await cashe.getOrSet('one', () => 'v');
    await cashe.getOrSetMany(['many'], () => ({ many: 'v' }));
    await cashe.namespace('n').getOrSet('k', () => 'v');
    await cashe.setLoaded('token', 'v', (await cashe.getForLoad('token')).loadToken);
    await cashe.getOrSet('own', () => 'v', { ttlMs: 9_000_000 });
    const left = await Promise.all(
      ['one', 'many', 'n:k', 'token', 'own'].map((key) => cashe.ttl(key)),
    );
    expect(left).toEqual([ms, ms, ms, ms, 9_000_000]);
    await cluster.advance(ms - 1);
    expect(await outer()).toBe(1);
    await cluster.advance(1);
    expect(await outer()).toBe(2);
  },
);

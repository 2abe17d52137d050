// Overfills near caches with values of many shapes, and prints as JSON the memory that closing each
// cache frees, as a multiple of its limit. It needs --expose-gc.
import { TestCluster } from '@cashe/testing';

const LIMIT_BYTES = 2 ** 19;
const PAGE_KEYS = 10;

const list = (length, item) => Array.from({ length }, (_, at) => item(at));
const record = (length, nameOf) => Object.fromEntries(list(length, (at) => [nameOf(at), at]));

/** The number of keys that fill the cache twice, and the value and tags of each. */
const shapes = {
  'a number': [2500, (id) => id],
  'a small row with a tag': [1250, (id) => ({ id, name: `n${id}` }), (id) => [`${id}`]],
  'many tags': [150, (id) => id, (id) => list(30, (at) => `${id}.${at}`)],
  'text of two bytes a character': [150, (id) => [`${id}€`.padEnd(4_000, 'x')]],
  products: [
    100,
    (id) => list(50, (at) => ({ name: `${id}-${at}`, price: { eur: 1.5 }, tags: [] })),
  ],
  points: [50, (id) => list(365, (day) => [day, id])],
  'empty objects': [30, () => list(1_000, () => ({}))],
  'nested lists': [50, () => JSON.parse('['.repeat(500) + ']'.repeat(500))],
  'boxed numbers': [50, () => [null, ...list(1_000, () => 0.5)]],
  'short strings': [70, (id) => list(500, (at) => (id * 500 + at).toString(36))],
  'unique names': [100, (id) => record(100, (at) => `n${id}.${at}`)],
  'objects with a unique name': [50, (id) => list(100, (at) => ({ [`n${id}.${at}`]: 1 }))],
  'a unique last name': [
    40,
    (id) => list(10, (at) => record(60, (n) => (n < 59 ? `n${n}` : `n${id}.${at}`))),
  ],
  'wide objects': [30, () => list(4, () => record(180, (at) => `n${at}`))],
  'sparse integer names': [30, () => list(200, (at) => ({ [at % 2 ? 34 : 99_999]: 1 }))],
};

async function usedBytes() {
  await new Promise(setImmediate);
  globalThis.gc();
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function fill(view, count) {
  for (let first = 0; first < count; first += PAGE_KEYS) {
    const readPage = () => Promise.all(list(PAGE_KEYS, (at) => view.get(`${first + at}`)));
    // A value's parsed form is kept from its second read on.
    await readPage().then(readPage);
  }
}

const ratios = [];
for (const [shape, [count, valueFor, tagsFor]] of Object.entries(shapes)) {
  const cluster = new TestCluster();
  const rows = cluster.connect().namespace('n', { ttlMs: 3_600_000 });
  await Promise.all(list(count, (id) => rows.set(`${id}`, valueFor(id), { tags: tagsFor?.(id) })));
  const cashe = cluster.connect({ nearMaxBytes: LIMIT_BYTES });
  await fill(cashe.namespace('n', { near: true }), count);
  // Some garbage takes two collections.
  await usedBytes();
  const full = await usedBytes();
  await cashe.close();
  ratios.push({ shape, ratio: (full - (await usedBytes())) / LIMIT_BYTES });
  await cluster.close();
}
console.log(JSON.stringify(ratios));

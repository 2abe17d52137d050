// Overfills a near cache with results that depend on rows, and prints as JSON the memory that
// closing its client frees, as a multiple of the limit. It needs --expose-gc.
import { TestCluster } from '@cashe/testing';
import { Epoch } from '../../dist/log/epoch.js';
import { parseSnapshot } from '../../dist/log/snapshot.js';

const LIMIT_BYTES = 2 ** 20;

async function usedBytes() {
  for (const _ of [1, 2]) await new Promise(setImmediate).then(() => globalThis.gc());
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function ratioOf(table, rows) {
  const description = { log: { secret: 'secret', tables: [[16_384, table]] } };
  const epoch = new Epoch('0123456789abcdef', description, parseSnapshot('100:100:'), 'session');
  const cluster = new TestCluster();
  const cashe = cluster.connect({ nearMaxBytes: LIMIT_BYTES, timeoutMs: 120_000 });
  const changeLog = { position: () => epoch.position, isCurrent: epoch.judge.bind(epoch) };
  const limits = { maxLagMs: 0, waitMs: 120_000 };
  const source = cashe.addSource({ name: 'db', ...limits, async catchUp() {}, changeLog });
  const select = (id) => {
    const values = Array.from({ length: rows }, (_, at) => `${id + at}`);
    source.currentLoad().dependOn(epoch.tags.ofDependency({ table, column: 'id', values }));
  };
  const list = cashe.cached('list', select, { storeInBackground: false });
  for (let id = 0; id < LIMIT_BYTES / (2_000 + 40 * rows); id++) {
    for (const _ of ['miss', 'hit']) await list(id);
  }
  const full = await usedBytes();
  await cashe.close();
  const ratio = (full - (await usedBytes())) / LIMIT_BYTES;
  source.remove();
  await cluster.close();
  return { table, rows, ratio };
}

const ratios = [await ratioOf('a'.repeat(63), 100)];
for (const rows of [1, 100, 250]) ratios.push(await ratioOf('public.t', rows));
console.log(JSON.stringify(ratios));

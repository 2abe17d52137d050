import assert from 'node:assert/strict';
import { createKeyv } from '@keyv/redis';
import {
  acrossFailover,
  ascending,
  failOn,
  otherUrl,
  range,
  slowConnect,
  until,
  url,
} from './failover.js';

const open = (node, namespace) =>
  failOn(
    createKeyv({ url: node, socket: slowConnect }, { namespace, throwOnErrors: true }),
    'error',
  );
const [writer, reader, neighbour] = [open(url, 'a'), open(otherUrl, 'a'), open(url, 'b')];
await neighbour.set('kept', true);
await neighbour.set('brief', true, 200);

const count = await acrossFailover(async (n) => {
  assert.equal(await writer.set(`user:${n}`, { n }, 3_600_000), true);
  assert.deepEqual(await reader.get(`user:${n}`), { n });
  const entries = ['x', 'y'].map((key) => ({ key, value: n }));
  assert.deepEqual(await writer.setMany(entries), [true, true]);
  assert.deepEqual(await reader.getMany(['x', 'missing', 'y']), [n, undefined, n]);
  assert.deepEqual(await writer.deleteMany(['x', 'y']), [true, true]);
  assert.equal(await reader.has('x'), false);
});

const stored = await Array.fromAsync(reader.iterator(), ([, value]) => value.n);
assert.deepEqual(ascending(stored), range(count));
await writer.clear();
assert.deepEqual(await Array.fromAsync(reader.iterator()), []);
// Asks the store, because Keyv also checks the expiry itself.
assert.equal(await neighbour.store.has('kept'), true);
await until(async () => !(await neighbour.store.has('brief')));
await Promise.all([writer, reader, neighbour].map((keyv) => keyv.disconnect()));

import { expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

it('an unawaited clear removes the sets before it, and spares those after it', async () => {
  const cluster = new TestCluster();
  const cashe = cluster.connect({ timeoutMs: 60_000 });
  await cashe.set('old', '1');
  await Promise.all([
    cashe.set('before', '1'),
    cashe.set('both', '1'),
    cashe.clear({ all: true }),
    cashe.set('both', '2'),
    cashe.set('after', '2'),
  ]);
  const values = await Promise.all(['old', 'before', 'both', 'after'].map((key) => cashe.get(key)));
  await cluster.close();
  expect(values).toEqual([undefined, undefined, '2', '2']);
});

// An operator who does exactly what a message says loses no acknowledged write.
import { afterAll, describe, it } from '@jest/globals';
import { Operator } from '../support/operator.js';
import { make, mistakes, shardMistakes } from './mistakes.js';

describe.each([
  ['without shards', 1, mistakes],
  ['with shards', 2, shardMistakes],
])('%s', (_, groups, all) => {
  /** A healthy cluster, which the next test takes over. */
  let healthy: Operator | undefined;
  afterAll(() => healthy?.[Symbol.asyncDispose]());

  it.each(Object.keys(all))('every write survives %s on the first node', async (name) => {
    const site = healthy ?? (await Operator.plan({ groups }));
    const isNew = healthy === undefined;
    healthy = undefined;
    try {
      if (isNew) await site.startThree();
      await make(site, name, 'n0');
      healthy = site;
    } finally {
      if (healthy === undefined) await site[Symbol.asyncDispose]();
    }
  });
});

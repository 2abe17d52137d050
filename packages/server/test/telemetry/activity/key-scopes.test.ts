import { expect, it } from '@jest/globals';
import { Activity } from '../../../src/telemetry/activity/activity.js';
import { Clients } from '../../../src/telemetry/activity/clients.js';
import { fill, newShards, set, wordOf } from './support/shards.js';

it('counts for each of many roles exactly the keys that it may read', () => {
  const tenants = Array.from({ length: 50 }, (_, at) => [`tenant:${at}:`, `org:${wordOf(at)}:`]);
  const prefixes = [':1:', 'tenant:4', 'tenant:', 'a:b:c:d:e:f:g:', ...tenants.flat(), ''];
  const keys = prefixes.flatMap((prefix) => [1, 2, 3].map((id) => `${prefix}order:${id}`));
  const { shards, views } = newShards(1);
  fill(shards[0], keys.length, (at) => set(keys[at], 10));
  const policy = { roles: prefixes.map((prefix) => ({ grants: [{ verb: 'read', prefix }] })) };
  let nowMs = 0;
  const activity = new Activity({
    clock: { nowMs: () => nowMs },
    clients: new Clients(),
    random: () => 0.5,
    access: () => policy,
    ledShards: views,
  });
  for (const prefix of prefixes) {
    nowMs += 5_000;
    const mayRead = (key: string) => key.startsWith(prefix);
    const count = activity.scanned(mayRead).patterns.reduce((sum, row) => sum + row.keys, 0);
    expect([prefix, count]).toEqual([prefix, keys.filter(mayRead).length]);
  }
});

// The sequential round trips of what an application's request does, on virtual time. A commit
// takes two: from the client to the leader, and from there to a follower.
import { promisify } from 'node:util';
import { fetchCache } from '@cashe/client/http';
import { createKeyv } from '@cashe/keyv';
import { describe, expect, it } from '@jest/globals';
import { createSessionStore } from '../../../../packages/client/test/support/adapters.js';
import { links, startSdk } from '../support/sdk-scenario.js';

const LINK_MS = 10;
const ttlMs = 60_000;

/** What the store uses of express-session. */
class Store {
  createSession(_request, data) {
    return { ...data, id: 'id' };
  }
}

describe.each([1, 3])('with %d shards', (shardCount) => {
  it('each call takes its known number of round trips', async () => {
    const fixed = { shardCount, network: links(LINK_MS), reads: ['quorum'], syncMs: 0.2 };
    const { scenario, cashe, settle } = await startSdk({ ...fixed, diskMs: 0.01 });
    const { simulation } = scenario;
    const rows = cashe.namespace('rows', { ttlMs });
    const user = cashe.cached('user', async (id) => ({ id }), { ttlMs });
    const page = cashe.cached('page', async (id) => [await user(id)], { ttlMs });
    const hits = async () => {
      for (let id = 0; id < 8; id++) await user(id);
    };
    const sessions = createSessionStore({ Store }, cashe);
    const inSession = async () => {
      const data = await promisify(sessions.get).call(sessions, 'id');
      await promisify(sessions.touch).call(sessions, 'id', sessions.createSession({}, data));
    };
    const keyv = createKeyv(cashe, { namespace: 'keyv', ttl: ttlMs });
    const handle = fetchCache(cashe, () => Response.json(cashe.dependOn('menu') ?? 1), {
      name: 'menu',
    });
    const visit = async () => (await handle(new Request('https://shop.example/'))).text();
    let fresh = 100;
    const calls = {
      get: () => cashe.get('key'),
      command: () => cashe.commands.get('key'),
      'getOrSet, hit': () => rows.getOrSet('key', () => 1),
      'getOrSet, miss': () => rows.getOrSet(`${fresh++}`, () => 1),
      'cached, hit': () => user(1),
      'cached, miss': () => user(fresh++),
      'nested, miss': () => page(fresh++),
      'scope of eight hits': () => cashe.scope(hits),
      'read and touch': () => cashe.getAndTouch('key', { ttlMs }),
      'rate limit': () => cashe.increment('count', 1, { max: 100, ttlMs }),
      session: inSession,
      'Keyv get': () => keyv.get('key'),
      'HTTP cache, hit': visit,
      'lock and unlock': () => cashe.withLock('lock', () => undefined),
    };
    await settle([cashe.set('key', 'value'), cashe.set('sess:id', '{"cookie":{}}'), hits()]);
    const roundTrips = {};
    for (const [name, call] of Object.entries(calls)) {
      await settle([call()]);
      await simulation.pass(8 * LINK_MS);
      const sinceMs = simulation.time.nowMs;
      const [endedMs] = await settle([call().then(() => simulation.time.nowMs)]);
      roundTrips[name] = Math.floor((endedMs - sinceMs) / (2 * LINK_MS));
    }
    expect(roundTrips).toEqual({
      get: 1,
      command: 1,
      'getOrSet, hit': 1,
      'getOrSet, miss': 3,
      'cached, hit': 1,
      'cached, miss': 1,
      'nested, miss': shardCount === 1 ? 2 : 3,
      'scope of eight hits': 1,
      'read and touch': 2,
      'rate limit': 2,
      session: 3,
      'Keyv get': 1,
      'HTTP cache, hit': 1,
      'lock and unlock': 4,
    });
  });
});

// A call with an idempotency key is repeated through both releases, and after the upgrade.
// Runs on dist: build first.
import { connectGrpc } from '@cashe/client/grpc';
import { afterEach, expect, it } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ServerProcess } from '../processes/support/server-process.js';
import { commandOf, current, previousRelease } from './releases.js';

const WAIT_MS = 100_000;
const ids = ['a', 'b'];
let hand: ByHand;

afterEach(() => hand.end());

/** Makes each kind of call with the keys of this name, and returns the responses. */
async function callsOf(name: string, id: string): Promise<unknown[]> {
  const timeouts = { timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS };
  await using client = await connectGrpc(hand.place(id).client, timeouts);
  const { kv } = client;
  const responses = [];
  for (const more of [{}, { 'cashe-unique-key': 'true' }]) {
    const key = `${name}:${responses.length}`;
    const own = () => ({ metadata: { 'idempotency-key': `${name} ${responses.length}`, ...more } });
    responses.push(await kv.set({ key: `${key}:old`, value: Buffer.from('v') }, own()));
    responses.push(await kv.clear({ prefix: `${key}:` }, own()));
    responses.push(await kv.invalidateTag({ tag: key }, own()));
    const tagged = { key: `${key}:n`, value: Buffer.from('1'), tags: { names: [key] } };
    responses.push(await kv.set(tagged, own()));
    responses.push(await kv.increment({ key: `${key}:n` }, own()));
    responses.push(await kv.execute({ args: ['INCR', `${key}:n`] }, own()));
    expect(Buffer.from((await kv.get({ key: `${key}:n` })).value).toString()).toBe('3');
  }
  return responses;
}

it('runs each call once, whichever release and log format a try meets', async () => {
  const old = previousRelease();
  hand = await ByHand.plan(...ids);
  const cache = { reads: 'quorum', eviction: 'volatile-lru' };
  const config = hand.founders('cashe.json', ids, cache, {
    limits: { idempotency_ttl_ms: 600_000 },
  });
  const start = (id: string, checkout: string): ServerProcess => {
    const { client, raft, dataDir } = hand.place(id);
    const flags = [`--id=${id}`, `--listenaddr=${client}`, `--raftaddr=${raft}`, '--groups=2'];
    return hand.keep(
      new ServerProcess([config, ...flags, `--data-dir=${dataDir}`], commandOf(checkout)),
    );
  };
  const nodes = [start('a', old), start('b', current)];
  await Promise.all(nodes.map((node) => node.serves()));
  const first = await callsOf('first', 'a');
  const second = await callsOf('second', 'b');
  expect(await callsOf('first', 'b')).toEqual(first);
  expect(await callsOf('second', 'a')).toEqual(second);

  await nodes[0].stop();
  await start('a', current).logged('membership record of this node updated');
  expect(await callsOf('first', 'a')).toEqual(first);
  expect(await callsOf('second', 'b')).toEqual(second);
  expect(await callsOf('third', 'a')).toEqual(await callsOf('third', 'b'));
}, 600_000);

/**
 * Clients that keep writing collections of every type, and compare each reply with a model. A lost,
 * repeated or reordered write, or a stale read, fails its lane.
 */
import { deepStrictEqual, ok } from 'node:assert';
import { EventEmitter, once } from 'node:events';
import { waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { RespClient } from '../../packages/server/test/support/resp-client.js';

type Args = (string | number)[];
/** Runs step `n` of one client, after all its earlier steps. */
export type Lane = (n: number) => Promise<void>;

const WAIT_MS = 200_000;
const TICK_MS = 200;
/**
 * During a change, a lane pauses this many times as long as its last step took. At a fixed rate the
 * lanes would saturate a busy machine, and so prolong the change and their own work.
 */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 4_000;
/** In each cycle a collection grows from packed to tree-sized, and is then emptied. */
export const CYCLE = 8;
const textOf = (n: number): string => `element ${n}`.padEnd(480, '.');
const flat = (reply: unknown): string[] => [reply].flat(4).map(String);

function writesOf(tag: string, n: number): Args[] {
  const key = (name: string): string => `{${tag}}:${name}`;
  const restart = [
    ['DEL', key('hash'), key('set'), key('integers'), key('stream')],
    ['ZREMRANGEBYRANK', key('zset'), 0, -1],
    ['LTRIM', key('list'), 1, 0],
    ['XGROUP', 'CREATE', key('stream'), 'workers', 0, 'MKSTREAM'],
  ];
  return [
    ['INCR', key('steps')],
    ...(n % CYCLE === 0 ? restart : []),
    ['HSET', key('hash'), n, textOf(n)],
    ['SADD', key('set'), textOf(n)],
    ['SADD', key('integers'), n],
    ['ZADD', key('zset'), n, textOf(n)],
    ['RPUSH', key('list'), textOf(n)],
    ['XADD', key('stream'), `${n + 1}-0`, 'text', textOf(n)],
    ['XREADGROUP', 'GROUP', 'workers', 'one', 'STREAMS', key('stream'), '>'],
    ['XACK', key('stream'), 'workers', `${n}-0`],
  ];
}

/** The reads that check the state after step `n`, each with its reply. */
function checksOf(tag: string, n: number): [Args, unknown][] {
  const key = (name: string): string => `{${tag}}:${name}`;
  const all = Array.from({ length: (n % CYCLE) + 1 }, (_, at) => n - (n % CYCLE) + at);
  const texts = all.map(textOf);
  return [
    [['GET', key('steps')], n + 1],
    [['HMGET', key('hash'), ...all], texts],
    [['SORT_RO', key('set'), 'ALPHA'], texts.toSorted()],
    [['SORT_RO', key('integers')], all],
    [['ZRANGEBYSCORE', key('zset'), all[0] ?? 0, n], texts],
    [['LRANGE', key('list'), 0, -1], texts],
    [['XRANGE', key('stream'), '-', '+'], all.map((one) => [`${one + 1}-0`, 'text', textOf(one)])],
    [
      ['XPENDING', key('stream'), 'workers'],
      [1, `${n + 1}-0`, `${n + 1}-0`, 'one', 1],
    ],
  ];
}

function compare(tag: string, n: number, replies: unknown[]): void {
  const expected = checksOf(tag, n).map(([, reply]) => flat(reply));
  deepStrictEqual([tag, n, ...replies.map(flat)].join(' '), [tag, n, ...expected].join(' '));
}

/** The SDK hides every restart, so no call may fail. */
export function sdkLane(cashe: Cashe, tag: string): Lane {
  const { commands } = cashe;
  const take = commands.defineScript("return redis.call('INCR', KEYS[1])");
  return async (n) => {
    await commands.transaction(writesOf(tag, n));
    compare(tag, n, await Promise.all(checksOf(tag, n).map(([args]) => commands.execute(args))));
    const [popped, , counted, taken] = await Promise.all([
      commands.blpop(`{${tag}}:queue`, 0),
      commands.rpush(`{${tag}}:queue`, n),
      cashe.increment(`${tag}:counter`),
      take([`${tag}:taken`]),
      cashe.set(`${tag}:value`, textOf(n)),
    ]);
    deepStrictEqual(
      flat([popped, counted.count, taken, await cashe.get(`${tag}:value`)]),
      flat([`{${tag}}:queue`, n, n + 1, n + 1, textOf(n)]),
    );
  };
}

/** Uses keys of all shards, with the calls that every release's SDK has. */
export async function keyValueLane(cashe: Cashe, name: string): Promise<Lane> {
  const keys = Array.from({ length: 10 }, (_, at) => `${name}:counter:${at}`);
  const watch = cashe.watch({ prefix: `${name}:counter:` });
  await watch.ready;
  const events = watch[Symbol.asyncIterator]();
  let token = 0;
  return async (n) => {
    const lock = await cashe.lock(`${name}:lock`, { ttlMs: WAIT_MS });
    ok(lock.token > token);
    token = lock.token;
    await Promise.all(keys.map((key) => cashe.increment(key)));
    const counts = keys.map(() => `${n + 1}`);
    deepStrictEqual(flat(await cashe.commands.mget(...keys)), counts);
    // A gap excuses the rest of this step's events, which may still arrive during the next.
    for (const unseen = new Set(keys); unseen.size > 0; ) {
      const { value: event } = await events.next();
      if (event.kind === 'gap') break;
      if (event.value === counts[0]) ok(unseen.delete(event.key));
    }
    await Promise.all(keys.map((key) => cashe.set(`${name}:tagged:${key}`, 'v', { tags: [name] })));
    deepStrictEqual(await cashe.count({ prefix: `${name}:tagged:` }), keys.length);
    await cashe.invalidateTag(name);
    deepStrictEqual(await cashe.count({ prefix: `${name}:tagged:` }), 0);
    ok(await lock.release());
  };
}

/** Fills the cache with collections that may be evicted. */
export function evictingLane({ commands }: Cashe): () => Promise<void> {
  let count = 0;
  return async () => {
    const n = count++;
    const items = Array.from({ length: n % 2 === 0 ? 2 : 40 }, (_, at) => at);
    const pairs = items.flatMap((at) => [at, textOf(at).repeat(n % 2 === 0 ? 1 : 8)]);
    const name = ['SADD', 'ZADD', 'HSET'][n % 3] ?? '';
    await commands.transaction([
      [name, `filler:${n}`, ...pairs],
      ['EXPIRE', `filler:${n}`, 3600],
    ]);
  };
}

/** A client of one node's Redis port. It reconnects when its node restarts. */
export function redisLane(address: string, tag: string): Lane & { close(): void } {
  let client: RespClient | undefined;
  const send = async (...commands: Args[]): Promise<unknown[]> => {
    client ??= new RespClient(address);
    const replies = await client.pipeline(...commands);
    const retry = flat(replies).find((reply) => /^-(TRYAGAIN|NOTRUN|LOADING) /.test(reply));
    if (retry !== undefined) throw new Error(retry);
    return replies;
  };
  const step = async (n: number): Promise<unknown[]> => {
    // A write is ordered after a transaction whose reply was lost, so it shows the outcome.
    const [steps] = client === undefined ? await send(['INCRBY', `{${tag}}:steps`, 0]) : [];
    // A large request is forwarded and retried in another form than a small one.
    const padding = ['SREM', `{${tag}}:missing`, 'x'.repeat(n % 2 === 0 ? 1 : 9000)];
    const writes = steps === n + 1 ? [] : [['MULTI'], padding, ...writesOf(tag, n), ['EXEC']];
    const replies = await send(...writes, ...checksOf(tag, n).map(([args]) => args));
    const error = flat(replies).find((reply) => /^-[A-Z]/.test(reply));
    return error === undefined ? replies.slice(writes.length) : [error];
  };
  const lane = async (n: number): Promise<void> => {
    const replies = await waitUntil(`${tag} has a connection`, WAIT_MS, () =>
      step(n).catch((error: unknown) => {
        client?.close();
        client = undefined;
        throw error;
      }),
    );
    compare(tag, n, replies);
  };
  return Object.assign(lane, { close: () => client?.close() });
}

export class CheckedLoad {
  readonly #lanes: { readonly run: Lane; steps: number }[];

  constructor(lanes: readonly Lane[]) {
    this.#lanes = lanes.map((run) => ({ run, steps: 0 }));
  }

  /** Runs all lanes while `change` runs, and then for `steps` more steps each. */
  async during(change: () => Promise<unknown>, steps: number): Promise<void> {
    let isChanging = true;
    let hasEnded = false;
    const ticker = new EventEmitter().setMaxListeners(this.#lanes.length);
    const ticks = setInterval(() => ticker.emit('tick'), TICK_MS);
    const pause = async (stepMs: number): Promise<void> => {
      const endMs = performance.now() + Math.min(PAUSE_FACTOR * stepMs, PAUSE_MS_MAX);
      while (isChanging && performance.now() < endMs) await once(ticker, 'tick');
    };
    const drive = async (lane: { readonly run: Lane; steps: number }): Promise<void> => {
      for (let left = steps; left > 0 && !hasEnded; lane.steps += 1) {
        const startMs = performance.now();
        const isAfterChange = !isChanging;
        await lane.run(lane.steps);
        if (isAfterChange) left -= 1;
        else await pause(performance.now() - startMs);
      }
    };
    const changed = change().finally(() => {
      isChanging = false;
    });
    try {
      await Promise.all([changed, ...this.#lanes.map(drive)]);
    } finally {
      hasEnded = true;
      clearInterval(ticks);
    }
  }
}

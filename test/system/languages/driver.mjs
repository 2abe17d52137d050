// The TypeScript SDK's side of languages.test.ts.
import { EventEmitter, on, once } from 'node:events';
import { createInterface } from 'node:readline';
import { connect } from '@cashe/client';
import { WatchPhase } from '@cashe/client/grpc';

const cashe = await connect({ connectTimeoutMs: 60_000 });
const database = new EventEmitter();
const rows = on(database, 'row');
const locks = new Map();
/** The default timeout of the other languages. */
const patient = { timeoutMs: 30_000 };

async function hold(say, key, lock) {
  locks.set(key, lock);
  say('held');
  await once(lock.signal, 'abort');
  if (locks.get(key) === lock) say('lost');
}

const commands = {
  async connect(say, url) {
    try {
      await (await connect(url, { connectTimeoutMs: 60_000 })).close();
      say('connected');
    } catch (error) {
      if (error.code !== 'INVALID_ARGUMENT') throw error;
      say(`invalid ${error.message}`);
    }
  },
  increment: async (say, key) => say((await cashe.grpc.kv.increment({ key }, patient)).count),
  async cached(say, key) {
    async function load() {
      say('loading');
      return (await rows.next()).value[0];
    }
    say(await cashe.getOrSet(key, load, { ttlMs: 600_000, tags: [`tag:${key}`], failOpen: true }));
  },
  row: (_, value) => database.emit('row', value),
  async watch(say, prefix) {
    for await (const response of cashe.grpc.kv.watch({ prefix, currentValues: true }, patient)) {
      if (response.phase === WatchPhase.COMPLETE) say('complete');
      for (const { value } of response.changes) say(value);
    }
  },
  lock: async (say, key, ttl) =>
    hold(say, key, await cashe.lock(key, { ttlMs: ttl * 1000, timeoutMs: 600_000 })),
  async try_lock(say, key, ttl) {
    const lock = await cashe.tryLock(key, { ttlMs: ttl * 1000 });
    return lock === undefined ? say('taken') : hold(say, key, lock);
  },
  register: async (say, key, ttl, value) =>
    hold(say, key, await cashe.register(key, value, { ttlMs: ttl * 1000 })),
  async release(say, key) {
    const lock = locks.get(key);
    locks.delete(key);
    await lock.release();
    say('released');
  },
  close: (say) => cashe.close().then(() => say('closed')),
  elect(say, key, ttl, candidate) {
    async function lead({ signal }) {
      say('elected');
      await once(signal, 'abort');
      say('deposed');
    }
    return cashe.elect(key, lead, { ttlMs: ttl * 1000, candidate });
  },
};

for await (const line of createInterface(process.stdin)) {
  const [number, name, ...args] = line.split(' ');
  const say = (text) => console.log(`${number} ${text}`);
  Promise.resolve(commands[name](say, ...args)).catch(({ code, reason, message }) => {
    if (reason === 'LOCK_HELD') say('taken');
    else if (code === 'CLOSED') say('ended');
    else say(['UNAVAILABLE', 'DEADLINE_EXCEEDED'].includes(code) ? 'outage' : message);
  });
}
await cashe.close();

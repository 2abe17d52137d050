import { asLock, Code, encodeTransaction, opFor, tagged } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { multi, startCommands } from '../support/command-client.js';

const BYTES_MAX = 64 * 1024;

describe.each(['noeviction', 'volatile-lru'])('a cache that is full under %s', (eviction) => {
  async function start() {
    const started = await startCommands({ settings: { bytesMax: BYTES_MAX, eviction } });
    /** Returns how many of the commands, with ever smaller values, were accepted. */
    const fill = async (command: string): Promise<number> => {
      let count = 0;
      for (const size of [2000, 100, 1]) {
        while (!/^OOM/.test((await started.write(`${command} ${'x'.repeat(size)}`))[0])) count++;
      }
      return count;
    };
    return { ...started, fill };
  }

  it('lets a group drain the stream that fills it', async () => {
    const { fill, read, write } = await start();
    await write('XGROUP CREATE jobs g 0 MKSTREAM');
    for (let left = await fill('XADD jobs * body'); left > 0; ) {
      const [[[, entries]]] = await write('XREADGROUP GROUP g c STREAMS jobs >');
      const ids = entries.map(([id]) => id).join(' ');
      await write(`XACK jobs g ${ids}`, `XDEL jobs ${ids}`);
      left -= entries.length;
    }
    expect(await read('XLEN jobs')).toEqual([0]);
  });

  it('keeps the counters and sessions that it accepts', async () => {
    const { fill, read, write } = await start();
    await fill('RPUSH jobs');
    await write('SET session ann EX 600', 'HSET worker state busy', 'EXPIRE worker 60');
    for (const count of [1, 2, 3]) {
      expect(await write(multi(['INCR logins', 'EXPIRE logins 60']))).toEqual([[count, 1]]);
    }
    expect(await read('GET session', 'HGET worker state')).toEqual(['ann', 'busy']);
  });

  it('skips a write until the memory of flushed keys is free', async () => {
    const { fill, write } = await start();
    await fill('RPUSH jobs');
    const push = `RPUSH other ${'x'.repeat(2000)}`;
    expect(await write('FLUSHALL', push)).toEqual(['OK']);
    let replies = [];
    while (replies.length === 0) replies = await write(push);
    expect(replies).toEqual([1]);
  });

  it.each([
    ['SET', (key) => `set ${key} a PX 60000 nx`],
    ['SETNX', (key) => multi([`SETNX ${key} a`, `PEXPIRE ${key} 60000`])],
  ])('keeps every lock that it grants to %s, and then grants no more', async (_, acquire) => {
    const { fill, read, write } = await start();
    await fill('RPUSH jobs');
    const granted = [];
    while (granted.length < 1_000) {
      const key = `lock${granted.length}`;
      if (/^OOM/.test((await write(acquire(key)))[0])) break;
      granted.push(key);
    }
    expect(granted.length).toBeGreaterThan(1);
    expect(await read(`EXISTS ${granted.join(' ')}`)).toEqual([granted.length]);
    expect(await write('LMOVE jobs working LEFT LEFT')).toEqual([expect.stringMatching(/^x/)]);
  });

  it("keeps a job's lock, also when it is renewed, on every replica", async () => {
    const { fill, read, sim, write } = await start();
    await fill('RPUSH jobs');
    await write(multi(['LMOVE jobs working LEFT LEFT', 'SET lock a PX 60000']));
    await fill('RPUSH jobs');
    expect(await write('SET lock b PX 60000')).toEqual(['OK']);
    await write('SET result 1 PX 60000');
    expect(await read('GET lock', 'LLEN working')).toEqual(['b', 1]);
    await sim.converge();
    const digests = sim.nodes.map(({ replica }) => JSON.stringify(replica.store.digest()));
    expect(new Set(digests).size).toBe(1);
  });
});

describe.each([
  ['bytes', { bytesMax: BYTES_MAX }],
  ['entries', { entriesMax: 64 }],
])('key-value ops in a volatile-lru cache whose %s a queue has used up', (_, limits) => {
  const value = new Uint8Array(100);
  const set = (key) => opFor.set(key, value, 60_000);
  const transact = (key, ops) =>
    opFor.transaction(key, encodeTransaction({ conditions: [], ops, elseOps: [] }));

  async function start() {
    const started = await startCommands({ settings: { ...limits, eviction: 'volatile-lru' } });
    for (const size of [2000, 100, 1]) {
      const push = (n) => `RPUSH jobs${'entriesMax' in limits ? n : 0} ${'x'.repeat(size)}`;
      for (let n = 0; !/^OOM/.test((await started.write(push(n)))[0]); ) n++;
    }
    const codeOf = async (op) =>
      (await started.client.write(started.leader, [op])).exceptions[0]?.code ?? Code.OK;
    return { ...started, codeOf };
  }

  it.each([
    ['set', set],
    ['tagged set', (key) => tagged(set(key), ['users'])],
    ['increment', (key) => opFor.increment(key, { by: 1 }, 60_000)],
    ['transaction', (key) => transact(key, [set(key), opFor.delete(`{${key}}old`)])],
  ])('stores each %s with a TTL, and evicts older ones for it', async (_, opOf) => {
    const { codeOf, read } = await start();
    for (let n = 0; n < 200; n++) {
      expect(await codeOf(opOf(`session${n}`))).toBe(Code.OK);
      expect(await read(`EXISTS session${n}`)).toEqual([1]);
    }
    expect(await read('EXISTS session198', 'EXISTS session0')).toEqual([1, 0]);
  });

  it('rejects writes without a TTL, and those that would evict themselves', async () => {
    const { codeOf } = await start();
    const lasting = opFor.set('{a}lasting', value);
    const large = new Uint8Array(1000);
    const many = Array.from({ length: 10 }, (_, n) => opFor.set(`{a}${n}`, large, 60_000));
    for (const op of [lasting, transact('{a}', [set('{a}'), lasting]), transact('{a}', many)]) {
      expect(await codeOf(op)).toBe(Code.RESOURCE_EXHAUSTED);
    }
  });

  it('keeps the locks that it grants, and leaves room for the consumers', async () => {
    const { codeOf, read, write } = await start();
    const granted = [];
    while (granted.length < 1_000) {
      const key = `lock${granted.length}`;
      if ((await codeOf(asLock(set(key)))) !== Code.OK) break;
      granted.push(key);
    }
    expect(granted.length).toBeGreaterThan(1);
    expect(await read(`EXISTS ${granted.join(' ')}`)).toEqual([granted.length]);
    expect(await write('LMOVE jobs0 working LEFT LEFT')).toEqual([expect.stringMatching(/^x/)]);
  });
});

it('a volatile-lru cache that strings have filled takes only keys with a TTL', async () => {
  const settings = { bytesMax: BYTES_MAX, eviction: 'volatile-lru' };
  const { read, write } = await startCommands({ settings });
  for (const size of [2000, 100, 1]) {
    for (let n = 0; (await write(`SET ${size}:${n} ${'x'.repeat(size)}`))[0] === 'OK'; ) n++;
  }
  expect(await write('SET session ann EX 600')).toEqual(['OK']);
  for (const count of [1, 2, 3]) {
    expect(await write(multi(['INCR logins', 'EXPIRE logins 60']))).toEqual([[count, 1]]);
  }
  expect(await read('GET session')).toEqual(['ann']);
  expect(await write('HSET lasting name ann')).toEqual([expect.stringMatching(/^OOM/)]);
});

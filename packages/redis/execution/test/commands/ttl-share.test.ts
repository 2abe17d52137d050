// A full cache under `volatile-lru` serves locks and keys with a TTL, whichever API has filled it.

import { asLock, Code, encodeTransaction, type Op, opFor } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { startCommands } from '../support/command-client.js';

const TTL_MS = 60_000;
const limits = { bytes: { bytesMax: 32 * 1024 }, entries: { entriesMax: 40 } } as const;
type Api = 'ops' | 'commands';

async function start(limit: keyof typeof limits) {
  const started = await startCommands({ settings: { ...limits[limit], eviction: 'volatile-lru' } });
  const { client, leader, write } = started;
  const accepts = async (op: Op): Promise<boolean> => {
    const { exceptions } = await client.write(leader, [op]);
    return exceptions.every(({ code }) => code !== Code.RESOURCE_EXHAUSTED);
  };
  const acceptsCommand = async (command: string): Promise<boolean> =>
    (await write(command))[0] === 'OK';
  const fill = async (api: Api): Promise<void> => {
    let serial = 0;
    for (const value of ['x'.repeat(2000), 'x']) {
      const add = (key: string): Promise<boolean> =>
        api === 'ops' ? accepts(set(key, value)) : acceptsCommand(`SET ${key} ${value}`);
      while (await add(`user:${serial}`)) serial += 1;
    }
  };
  /** Returns the keys with a TTL that the cache has accepted and kept. */
  const served = async (api: Api): Promise<string[]> => {
    const kept: string[] = [];
    if (api === 'ops') await accepts(asLock(set('lock', 'me', TTL_MS)));
    else await write(`SET lock me NX PX ${TTL_MS}`);
    if (api === 'ops') await accepts(set('session', 'x'.repeat(200), TTL_MS));
    else await write(`SET session ${'x'.repeat(200)} PX ${TTL_MS}`);
    for (const key of ['lock', 'session']) if (await client.text(leader, key)) kept.push(key);
    return kept;
  };
  return { ...started, accepts, fill, served };
}

const apis: Api[] = ['ops', 'commands'];
const cases = (['bytes', 'entries'] as const).flatMap((limit) =>
  apis.flatMap((filler) => apis.map((user) => [limit, filler, user] as const)),
);

it.each(cases)('at its limit on %s, filled by %s, serves the TTLs of %s', async (limit, by, to) => {
  const { fill, served } = await start(limit);
  await fill(by);
  expect(await served(to)).toEqual(['lock', 'session']);
});

const transaction = (...ops: Op[]): Op =>
  opFor.transaction(ops[0]!.key, encodeTransaction({ conditions: [], ops, elseOps: [] }));
const step = { by: 1, initial: 0, min: 0, max: 9, renewTtl: true };
/** Each of these turns the memory of `{key}`, which has a TTL, into that of a key without one. */
const removals: Record<string, Op | string> = {
  set: set('{key}', '1'),
  touch: opFor.touch('{key}', 0),
  getAndTouch: opFor.getAndTouch('{key}', 0),
  increment: opFor.increment('{key}', step, null),
  'a set in a transaction': transaction(set('{key}', '1')),
  'a touch in a transaction': transaction(opFor.touch('{key}', 0)),
  'a rename in a transaction': transaction(opFor.delete('{key}'), set('{key}2', '1')),
  SET: 'SET {key} 1',
  PERSIST: 'PERSIST {key}',
  GETEX: 'GETEX {key} PERSIST',
};

it.each(cases)('at its limit on %s, filled by %s, keeps TTLs of %s', async (limit, by, of) => {
  const { accepts, fill, served, sim, write } = await start(limit);
  const removes = async (removal: Op | string): Promise<boolean> =>
    typeof removal === 'string'
      ? !JSON.stringify(await write(removal)).includes('OOM')
      : accepts(removal);
  const giveTtl = async (): Promise<void> => {
    await write('DEL {key} {key}2');
    if (of === 'ops') expect(await accepts(set('{key}', '1', TTL_MS))).toBe(true);
    else expect(await write(`SET {key} 1 NX PX ${TTL_MS}`)).toEqual(['OK']);
  };
  const accepted = async (): Promise<string[]> => {
    const names: string[] = [];
    for (const [name, removal] of Object.entries(removals)) {
      await giveTtl();
      if (await removes(removal)) names.push(name);
    }
    return names;
  };
  await fill(by);
  // The smallest key leaves no room for `{key}`.
  for (const key of 'abc') await accepts(set(key, ''));
  expect(await accepted()).toEqual([]);
  expect(await served(of)).toEqual(['lock', 'session']);

  await write('DEL lock session user:0 user:1');
  expect(await accepted()).toEqual(Object.keys(removals));
  await sim.converge();
});

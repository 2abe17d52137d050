// EXEC returns null only if a watched key has changed, and runs only if none has.
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { execute, multi, query, repliesOf, startCommands } from '../support/command-client.js';

const KEYS = ['string', 'hash', 'missing', 'expiring'];
/** Each step changes the key at its index in KEYS, whatever came before, or else none. */
const STEPS: readonly (readonly [commands: string[], changed?: number])[] = [
  [['SET string 1'], 0],
  [['SET string 1', 'DEL string'], 0],
  [['HSET hash field 2'], 1],
  [['EXPIRE hash 1000', 'PERSIST hash'], 1],
  [['SET missing 1'], 2],
  [['SET missing 1', 'DEL missing'], 2],
  [['SET expiring 1 KEEPTTL'], 3],
  [['SET other 1']],
  [['SET other 1 EX 1000', 'PERSIST other', 'DEL other']],
  [['GET string', 'HDEL hash absent', 'DEL nothing']],
];

it('runs a transaction if its keys are unchanged, across any changes of leader', async () => {
  const { sim, client, leader: first } = await startCommands();
  let leader = first;
  const write = async (...commands) =>
    repliesOf(await client.write(leader, [execute(...commands)]));
  const changeLeader = async () => {
    const old = leader;
    old.crash();
    leader = await sim.waitForLeader(old);
    await old.start();
    await sim.converge();
  };
  const seen = new Set<string>();
  const steps = fc.array(fc.oneof(fc.constantFrom(...STEPS), fc.constant(undefined)), {
    maxLength: 3,
  });
  const watchedKeys = fc.subarray(KEYS, { minLength: 1, maxLength: 2 });
  const property = fc.asyncProperty(watchedKeys, steps, async (watched, between) => {
    await write('SET string 0', 'HSET hash field 1', 'DEL missing', 'SET expiring 0 EX 1000');
    const [tokens] = repliesOf(await client.read(leader, [query(`WATCH ${watched.join(' ')}`)]));
    for (const step of between) await (step ? write(...step[0]) : changeLeader());
    const [reply] = await write(multi(['SET result 1'], tokens));
    const hasChanged = between.some((step) => watched.includes(KEYS[step?.[1] ?? -1]));
    const hasNewLeader = between.includes(undefined);
    const outcome = `${reply}`.split(' ')[0];
    const failures = hasNewLeader ? ['aborted', 'EXECABORT'] : ['aborted'];
    expect(hasChanged ? failures : ['OK']).toContain(outcome);
    if (hasNewLeader) seen.add(outcome);
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
  expect([...seen].sort()).toEqual(['EXECABORT', 'OK', 'aborted']);
});

it('takes the reclaiming of a key that was gone before WATCH for no change', async () => {
  const { sim, leader, read, write } = await startCommands();
  const keys = Array.from({ length: 3000 }, (_, at) => `k${at}`);
  await write(multi(keys.map((key) => `SET ${key} 1 PX 500`)));
  const stored = () => leader.replica.store.stats().entries;
  await sim.time.until(() => stored() < keys.length, 5_000, 'the first expiries');
  const [tokens] = await read(`WATCH ${keys.join(' ')}`);
  expect(stored()).toBeGreaterThan(0);
  await sim.time.until(() => stored() === 0, 5_000, 'all expiries');
  expect(await write(multi(['SET result 1'], tokens))).toEqual([['OK']]);
});

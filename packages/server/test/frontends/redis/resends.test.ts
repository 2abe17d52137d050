// TRYAGAIN reaches a client only if the resend that it causes is harmless.
import { afterEach, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { scriptedLeader } from './scripted-leader.js';

let leader: Awaited<ReturnType<typeof scriptedLeader>>;

afterEach(() => leader.close());

/** Stands for the `CLUSTER` query with which a cluster client begins. */
const hello = {
  name: 'clusterhello',
  arity: 1,
  run: ({ port }) => {
    port.hasClusterClients = true;
    return 1;
  },
};

async function start(library = '', options = {}) {
  leader = await scriptedLeader({ commands: [hello], ...options });
  const client = leader.connect();
  const [name, mode] = library.split(' ');
  if (name) await client.call('CLIENT', 'SETINFO', 'LIB-NAME', name);
  if (mode) await client.call('CLUSTERHELLO');
  return client;
}

const shed = async () => (await leader.next()).fail('DEADLINE_EXCEEDED', 'notCommitted');
const codes = (replies) => replies.map((reply) => String(reply).split(' ')[0]).join(' ');
const REGROUPING = '-TRYAGAIN the key is joining or leaving a key group\r\n';

it.each(['', 'go-redis(,go1.25)', 'ioredis cluster', 'redis-py cluster', 'ioredis', 'node-redis'])(
  'the client "%s" gets TRYAGAIN exactly where its resend is safe',
  async (library) => {
    const client = await start(library);
    const step = fc.record({
      name: fc.constantFrom('STRLEN', 'INCR'),
      key: fc.constantFrom('a', 'b', 'c'),
      runs: fc.boolean(),
    });
    const isHarmed = (resent, later) => {
      if (!later.runs || ['ioredis', 'node-redis'].includes(library)) return false;
      if (later.name === 'INCR' && !library.endsWith('cluster')) return true;
      return later.key === resent.key && [later.name, resent.name].includes('INCR');
    };
    const property = fc.asyncProperty(fc.array(step, { minLength: 1 }), async (steps) => {
      const replies = client.pipeline(...steps.map(({ name, key }) => [name, key]));
      (await leader.next()).response(steps.map(({ runs }) => (runs ? ':1\r\n' : REGROUPING)));
      const expected = steps.map((one, at) => {
        if (one.runs) return 1;
        return steps.slice(at).some((later) => isHarmed(one, later)) ? '-NOTRUN' : '-TRYAGAIN';
      });
      expect(codes(await replies)).toBe(codes(expected));
    });
    await fc.assert(property, { seed: 1, numRuns: 40 });
  },
);

it('counts the writes that are not parsed yet', async () => {
  const client = await start('', { limits: { pendingCommandsMax: 1 } });
  const replies = client.pipeline('INCR a', 'INCR b');
  await shed();
  await shed();
  expect(codes(await replies)).toBe('-NOTRUN -TRYAGAIN');
});

it('leaves the error that a script has returned', async () => {
  const client = await start();
  const replies = client.pipeline('EVAL script 1 a', 'INCR a');
  (await leader.next()).response(['-TRYAGAIN mine\r\n', ':1\r\n']);
  expect(await replies).toEqual(['-TRYAGAIN mine', 1]);
});

it.each([['INCR a'], ['CLIENT ID']])('a shed EXEC with a WATCH and %s fails', async (queued) => {
  const client = await start();
  const replies = client.pipeline('WATCH a', 'MULTI', 'INCR a', queued, 'EXEC');
  (await leader.next()).response(['*1\r\n$5\r\ntoken\r\n']);
  await shed();
  expect((await replies).at(-1)).toMatch(/^-EXECABORT .*: TRYAGAIN scripted$/);
});

it('rejects the writes that follow an upload over the quota in its pipeline', async () => {
  const client = await start('', { portLimits: { traffic: { totalBytesMax: 200_000 } } });
  const replies = await client.pipeline(['SET', 'a', 'v'.repeat(900_000)], 'INCR b');
  expect(codes(replies)).toBe('-TRYAGAIN -TRYAGAIN');
  const next = client.call('INCR', 'b');
  (await leader.next()).response([':1\r\n']);
  expect(await next).toBe(1);
});

it('resends in place of the ioredis cluster client, in order and 16 times at most', async () => {
  const client = await start('ioredis cluster');
  const pushed = client.pipeline('RPUSH a 1', 'RPUSH a 2');
  await shed();
  const again = await leader.next();
  expect(again.lines).toEqual(['RPUSH a 1', 'RPUSH a 2']);
  again.response([':1\r\n', ':2\r\n']);
  expect(await pushed).toEqual([1, 2]);

  const failed = client.call('INCR', 'b');
  for (let count = 0; count <= 16; count++) await shed();
  expect(await failed).toMatch(/^-NOTRUN /);

  const unknown = client.call('INCR', 'b');
  (await leader.next()).fail('DEADLINE_EXCEEDED', 'unknown');
  expect(await unknown).toMatch(/^-UNKNOWN /);

  leader.calls.leaders = () => [{ group: 0, nodeId: '' }];
  const leaderless = client.call('INCR', 'b');
  await shed();
  expect(await leaderless).toMatch(/^-TRYAGAIN /);
});

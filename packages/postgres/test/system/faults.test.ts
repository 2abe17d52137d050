// Several processes read and write the same rows, on three shards. Prices only rise, so a read is
// stale if it is below a price that was acknowledged before the read began.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { eventually, NEVER_MS, PRODUCTS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

type Instance = (action: string, id?: number) => Promise<number>;

const children: ChildProcess[] = [];
const acknowledged = new Map<number, number>();
let seed = Number(process.env.TEST_SEED) + 1;
let server: Server;
let cluster: ClusterProcess;
let instances: Instance[];

function pick<T>(list: readonly T[]): T {
  seed = (seed * 48_271) % 2_147_483_647;
  return list[seed % list.length];
}

async function startInstance(): Promise<Instance> {
  const settings = {
    endpoints: cluster.endpoints,
    connectionString: server.url,
    maxLagMs: NEVER_MS,
  };
  const child = fork(join(__dirname, 'instance.mjs'), [JSON.stringify(settings)], { execArgv: [] });
  children.push(child);
  const died = once(child, 'exit').then(() => ({ error: 'the instance died' }));
  const replies = [];
  expect(await Promise.race([once(child, 'message'), died])).not.toHaveProperty('error');
  child.on('message', (reply) => replies[reply.call](reply));
  return async (action, id) => {
    const reply = new Promise((resolve) =>
      child.send({ call: replies.push(resolve) - 1, action, id }),
    );
    const { value, error } = await Promise.race([reply, died]);
    if (error) throw new Error(error);
    return value;
  };
}

/** Makes 100 calls before the fault, any number during it, and 300 after it. */
async function traffic(fault: () => Promise<unknown>) {
  const [stale, errors] = [[], []];
  let [calls, callsMax] = [0, Number.POSITIVE_INFINITY];
  const call = async (id: number, action: string) => {
    const least = acknowledged.get(id) ?? 0;
    const price = await pick(instances)(action, id);
    if (price < least) stale.push({ action, id, price, least });
    if (action.startsWith('write'))
      acknowledged.set(id, Math.max(price, acknowledged.get(id) ?? 0));
  };
  const caller = async () => {
    while (++calls < callsMax) {
      if (calls === 100) {
        await fault().finally(() => {
          callsMax = calls + 300;
        });
      }
      const action = pick([
        'write',
        'writeOutside',
        'price',
        'price',
        'price',
        'price',
        'page',
        'page',
        'page',
      ]);
      await call(pick([1, 2, 3, 4, 5]), action).catch(({ message }) => errors.push(message));
    }
  };
  await Promise.all(Array.from({ length: 6 }, caller));
  return { stale, errors };
}

const warm = (instance: Instance, id: number) =>
  eventually(async () => {
    const before = await instance('loads');
    await instance('page', id);
    expect(await instance('loads')).toBe(before);
  });

beforeAll(async () => {
  server = await startPostgres(15);
  await server.query(PRODUCTS + migrationSql());
  cluster = await ClusterProcess.start({ size: 3, args: ['--groups=3'] });
  instances = await Promise.all([1, 2, 3].map(startInstance));
});

afterAll(async () => {
  await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  await Promise.all([cluster?.stop('kill'), server?.stop()]);
});

it('sees the commit of a writer that was killed', async () => {
  const doomed = await startInstance();
  await warm(instances[0], 9);
  await expect(doomed('writeAndDie', 9)).rejects.toThrow('died');
  expect(await instances[0]('page', 9)).toBe(91);
});

it('serves nothing stale, and fails no call, while a leader is killed', async () => {
  const outcome = await traffic(async () => (await cluster.leader()).kill());
  expect(outcome).toEqual({ stale: [], errors: [] });
  await warm(instances[0], 1);
});

it('serves nothing stale while a process sleeps, and a new one starts', async () => {
  const outcome = await traffic(async () => {
    children[0].kill('SIGSTOP');
    instances.push(await startInstance().finally(() => children[0].kill('SIGCONT')));
  });
  expect(outcome).toEqual({ stale: [], errors: [] });
});

it('serves nothing stale while PostgreSQL crashes, and caches again afterwards', async () => {
  const { stale } = await traffic(async () => {
    await server.crash();
    await server.start();
  });
  expect(stale).toEqual([]);
  await warm(instances[0], 1);
});

// Several processes read and write the same rows, on three shards.
import { ClusterProcess } from '@cashe/bench';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { PRODUCTS } from '../support/application.js';
import { Fleet, type Instance, warm } from '../support/fleet.js';
import { type Server, startPostgres } from '../support/servers.js';

let server: Server;
let cluster: ClusterProcess;
let fleet: Fleet;
let first: Instance;

beforeAll(async () => {
  server = await startPostgres(15);
  await server.query(PRODUCTS + migrationSql());
  cluster = await ClusterProcess.start({ size: 3, args: ['--groups=3'] });
  fleet = new Fleet(cluster.endpoints, server.url);
  [first] = await Promise.all([fleet.add(), fleet.add(), fleet.add()]);
});

afterAll(async () => {
  await fleet?.stop();
  await Promise.all([cluster?.stop('kill'), server?.stop()]);
});

it('sees the commit of a writer that was killed', async () => {
  const doomed = await fleet.start();
  await warm(first, 9);
  await expect(doomed('writeAndDie', 9)).rejects.toThrow('died');
  expect(await first('page', 9)).toBe(91);
});

it('serves nothing stale, and fails no call, while a leader is killed', async () => {
  const outcome = await fleet.traffic(async () => (await cluster.leader()).kill());
  expect(outcome).toEqual({ stale: [], errors: [] });
  await warm(first, 1);
});

it('serves nothing stale while a process sleeps, and a new one starts', async () => {
  const outcome = await fleet.traffic(async () => {
    first.child.kill('SIGSTOP');
    await fleet.add().finally(() => first.child.kill('SIGCONT'));
  });
  expect(outcome).toEqual({ stale: [], errors: [] });
});

it('serves nothing stale while PostgreSQL crashes, and caches again afterwards', async () => {
  const { stale } = await fleet.traffic(async () => {
    await server.crash();
    await server.start();
  });
  expect(stale).toEqual([]);
  await warm(first, 1);
});

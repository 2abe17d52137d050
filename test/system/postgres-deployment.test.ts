// An application moves from the previous release under load.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { PRODUCTS } from '../../packages/integrations/postgres/test/support/application.js';
import { Fleet, warm } from '../../packages/integrations/postgres/test/support/fleet.js';
import {
  type Server,
  startPostgres,
} from '../../packages/integrations/postgres/test/support/servers.js';
import { previousRelease } from '../compatibility/releases.js';

const FLAWLESS = { stale: [], errors: [] };
let server: Server;
let cluster: ClusterProcess;
let release: string;
let url: string;
let fleet: Fleet;

function install(home = join(__dirname, '../..')) {
  const command = join(home, 'node_modules/@cashe/postgres/bin/cashe-postgres.mjs');
  const args = [command, 'install', '--url', url, '--lock-timeout-ms', '120000'];
  return promisify(execFile)(process.execPath, args);
}

beforeAll(async () => {
  release = previousRelease();
  [server, cluster] = await Promise.all([startPostgres(15), ClusterProcess.start({ size: 1 })]);
}, 600_000);
afterAll(() => Promise.all([cluster?.stop('kill'), server?.stop()]));
afterEach(() => fleet.stop());

async function startOnPrevious() {
  url = await server.createDatabase();
  await server.query(PRODUCTS, url);
  await install(release);
  fleet = new Fleet(cluster.endpoints, url);
  await warm(await fleet.add(release), 1);
}

it.each(['install', 'the deployment'])(
  'keeps both releases caching if %s is first',
  async (first) => {
    await startOnPrevious();
    const steps = [() => install(), () => fleet.add()];
    if (first !== 'install') steps.reverse();
    const rollBack = () => install(release).then(() => fleet.add(release));
    for (const step of [...steps, rollBack]) {
      expect(await fleet.traffic(step)).toEqual(FLAWLESS);
      for (const instance of fleet.instances) {
        for (const id of [1, 2]) await warm(instance, id);
        const loads = await instance('loads');
        const price = await instance('writeOutside', 1);
        await instance('page', 2);
        expect([await instance('loads'), await instance('page', 1)]).toEqual([loads, price]);
      }
    }
  },
);

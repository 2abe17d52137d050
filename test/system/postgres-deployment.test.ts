// An application moves from 0.10.0 under load. That release sees only tracked writes at once.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess } from '@cashe/bench';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { PRODUCTS } from '../../packages/postgres/test/support/application.js';
import { Fleet, warm } from '../../packages/postgres/test/support/fleet.js';
import { type Server, startPostgres } from '../../packages/postgres/test/support/servers.js';
import { builtRelease } from '../compatibility/releases.js';

const FLAWLESS = { stale: [], errors: [] };
let server: Server;
let cluster: ClusterProcess;
let release: string;
let url: string;
let fleet: Fleet;

function install(home = join(__dirname, '../..')) {
  const command = join(home, 'packages/postgres/bin/cashe-postgres.mjs');
  const args = [command, 'install', '--url', url, '--lock-timeout-ms', '120000'];
  return promisify(execFile)(process.execPath, args);
}

beforeAll(async () => {
  release = builtRelease('0.10.0');
  [server, cluster] = await Promise.all([startPostgres(15), ClusterProcess.start({ size: 1 })]);
}, 600_000);
afterAll(() => Promise.all([cluster?.stop('kill'), server?.stop()]));
beforeEach(async () => {
  url = await server.createDatabase();
  await server.query(PRODUCTS, url);
  await install(release);
  fleet = new Fleet(cluster.endpoints, url);
  await warm(await fleet.add(release), 1);
});
afterEach(() => fleet.stop());

it('serves nothing stale if the deployment comes before install', async () => {
  expect(await fleet.traffic(() => fleet.add(), ['write'])).toEqual(FLAWLESS);
  await warm(fleet.instances[0], 1);
  expect(await fleet.traffic(() => install(), ['write'])).toEqual(FLAWLESS);
  await warm(fleet.instances[1], 1);
});

it('serves nothing stale if install comes first, and still starts an old instance', async () => {
  expect(await fleet.traffic(() => install(), ['write'])).toEqual(FLAWLESS);
  const both = () => Promise.all([fleet.add(release), fleet.add()]);
  expect(await fleet.traffic(both)).toEqual(FLAWLESS);
  await warm(await fleet.add(), 1);
});

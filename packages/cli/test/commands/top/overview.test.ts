// The overview, the other REST routes that the console uses, and `cashe top`, on a real cluster.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import {
  eventually,
  startConsoleCluster,
} from '../../../../server/test/support/console-cluster.js';
import type { RedisNodes } from '../../../../server/test/support/redis-nodes.js';
import { runHere } from '../../../src/main.js';
import { exitCodes } from '../../../src/program/exit-codes.js';
import { cashe } from '../../support/command.js';
import { fakeIo } from '../../support/io.js';

jest.setTimeout(120_000);

let cluster: RedisNodes;
/** The index of a node that does not lead, so that every request is relayed. */
let follower = 0;
const hostile = 'app:\x1b[2J\u009b';

function rest(path: string, token = 'admin', init: RequestInit = {}): Promise<Response> {
  const headers = { ...(token && { authorization: `Bearer ${token}-secret` }), ...init.headers };
  return fetch(`http://${cluster.nodes[follower]?.restAddress}${path}`, { ...init, headers });
}
const json = async (path: string, token?: string) => (await rest(path, token)).json();
const flags = (token: string) => [
  `--endpoint=${cluster.nodes[follower]?.clientAddress}`,
  `--token-file=${join(cluster.home, token)}`,
];
const names = (list) => list.map(({ key }) => key?.name);

beforeAll(async () => {
  cluster = await startConsoleCluster(false);
  for (const name of ['admin', 'reader']) writeFileSync(join(cluster.home, name), `${name}-secret`);
  const { nodes } = await json('/v1/cluster/overview');
  follower = nodes.findIndex(({ leads }) => leads.length === 0);
  const sdk = await connect({
    endpoints: [cluster.nodes[0]!.clientAddress],
    token: 'admin-secret',
  });
  await sdk.set('secret:sdk', 'x'.repeat(5_000));
  await sdk.set('app:tagged', 'abc', { ttlMs: 600_000, tags: ['né', 'b'] });
  await sdk.set(hostile, 'x');
  await sdk.close();
  await rest('/v1/keys/app:rest', 'admin', { method: 'PUT', body: 'x'.repeat(1_000) });
  const redis = cluster.connect();
  await redis.pipeline('AUTH admin-secret', 'HSET app:hash f v', 'SELECT 2', 'SET secret:redis 1');
});

afterAll(() => cluster.stop());

it('samples the SDK, REST and Redis paths, and names only readable keys', async () => {
  await eventually(async () => {
    const { samples } = await json('/v1/cluster/overview?samples');
    expect(names(samples.hot_keys)).toEqual(
      expect.arrayContaining(['secret:sdk', 'app:rest', 'app:hash', 'secret:redis']),
    );
    expect(names(samples.largest_keys).slice(0, 2)).toEqual(['secret:sdk', 'app:rest']);
    expect(names(samples.slow_requests)).toContain('secret:sdk');
  });
  const { history, problems } = await json('/v1/cluster/overview?history_seconds=300');
  expect(problems).toEqual([]);
  // Six writes, and on a loaded machine a few resends.
  expect([6, 7, 8]).toContain(history.reduce((sum, { writes }) => sum + writes, 0));
  const restricted = await json('/v1/cluster/overview?samples', 'reader');
  expect(JSON.stringify(restricted)).not.toContain('secret:');
  // The reader has sent no request for keys yet.
  expect(restricted.samples.slow_requests).toEqual([]);
  expect(names(restricted.samples.hot_keys)).toContain('app:hash');
  expect(names(restricted.samples.largest_keys)[0]).toBe('app:rest');
  expect(restricted).toMatchObject({
    key_counts_hidden: true,
    shards: [{ entries: 0, bytes: 0 }],
    samples: { keys_examined: 0 },
  });
  await eventually(async () => {
    await rest('/v1/keys/app:rest', 'reader');
    const { samples } = await json('/v1/cluster/overview?samples', 'reader');
    expect(new Set(names(samples.slow_requests))).toEqual(new Set(['app:rest']));
  });
  expect((await rest('/v1/cluster/overview', '')).status).toBe(403);
  expect((await rest('/v1/cluster/overview', 'unknown')).status).toBe(401);
  expect((await rest('/v1/cluster/overview?history_seconds=301')).status).toBe(400);
});

it('prints the overview as JSON or text, without control characters', async () => {
  const printed = await cashe(['top', '--json', ...flags('reader')]);
  expect(printed.code).toBe(0);
  expect(printed.text).not.toMatch(/secret:|[^\P{Cc}\n]/u);
  expect(names(JSON.parse(printed.text).samples.largestKeys)).toContain(hostile);
  expect((await cashe(['top', ...flags('reader')])).text).not.toMatch(/\d keys/);
  const [endpoint] = flags('reader');
  expect((await cashe(['top', endpoint])).code).toBe(exitCodes.refused);
  const io = fakeIo({ reads: 2 });
  expect(await runHere(['top', '--watch', ...flags('admin')], io)).toBe(0);
  expect(io.out).toEqual(Array(2).fill(expect.stringContaining('3 nodes  1 shard  6 keys')));
});

it('describes a key of any type to those who may read it', async () => {
  const { headers } = await rest('/v1/keys/app:tagged');
  expect(await json('/v1/describe?key=app:tagged', 'reader')).toEqual({
    type: 'string',
    revision: Number(JSON.parse(headers.get('etag')!)),
    bytes: 3,
    ttl_ms: expect.any(Number),
    tags: [],
  });
  expect((await json('/v1/describe?key=app:tagged')).tags).toEqual(['né', 'b']);
  expect(await json('/v1/describe?key=app:hash')).toMatchObject({ type: 'hash', tags: [] });
  expect((await rest('/v1/describe?key=app:none')).status).toBe(404);
  expect((await rest('/v1/describe?key=secret:sdk', 'reader')).status).toBe(403);
  expect((await rest('/v1/describe?key=secret:none', 'reader')).status).toBe(403);
});

it('downloads a backup that cashe restore loads, for admins only', async () => {
  expect((await rest('/v1/cluster/backup', 'reader', { method: 'POST' })).status).toBe(403);
  const file = join(cluster.home, 'download');
  // More downloads than may run at once, to show that each releases its place.
  for (let download = 0; download < 3; download++) {
    const response = await rest('/v1/cluster/backup', 'admin', { method: 'POST' });
    expect(response.status).toBe(200);
    writeFileSync(file, Buffer.from(await response.arrayBuffer()));
  }
  expect(readFileSync(file, 'latin1')).toContain('secret:redis');
  await rest('/v1/keys?prefix=app:', 'admin', { method: 'DELETE' });
  expect(await cashe(['restore', file, ...flags('admin')])).toMatchObject({ code: 0 });
  expect(await json('/v1/describe?key=app:hash')).toMatchObject({ type: 'hash' });
});

it('serves the console to anyone under a strict policy, in at most 150 kB', async () => {
  const page = await rest('/console', '');
  expect(page.url).toMatch(/\/console\/$/);
  const policy = page.headers.get('content-security-policy');
  expect(policy).toContain("default-src 'none'");
  expect(policy).not.toMatch(/unsafe|\*|https?:|data:/);
  const html = await page.text();
  const paths = new Set(
    [...html.matchAll(/"(?:\.\/)?([\w/-]+\.(?:js|css|svg))"/g)].map((m) => m[1]),
  );
  let bytes = gzipSync(html).length;
  for (const path of paths) {
    const response = await rest(`/console/${path}`, '');
    expect([path, response.headers.get('content-encoding')]).toEqual([path, 'gzip']);
    const text = await response.text();
    bytes += gzipSync(text).length;
    for (const [, imported] of text.matchAll(/from '(\.[^']+)'/g)) {
      paths.add(new URL(imported!, `file:///${path}`).pathname.slice(1));
    }
  }
  expect(paths).toContain('overview/chart.js');
  expect(bytes).toBeLessThan(150_000);
  const headers = { 'if-none-match': page.headers.get('etag')! };
  expect((await rest('/console/', '', { headers })).status).toBe(304);
  expect((await rest('/console/..%2Fpackage.json', '')).status).toBe(404);
});

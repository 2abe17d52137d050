// Tests on real nodes that changed options take effect, and that no port is open unasked.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, afterEach, expect, it } from '@jest/globals';
import type { EmbeddedNodeOptions, RunningNode } from '../../src/index.js';
import { codeOf, everything, grants, Place } from '../support/access-node.js';
import { TestCa } from '../support/certificates.js';
import { forEverybody } from '../support/origins.js';
import { RespClient } from '../support/resp-client.js';

const place = new Place();
const directory = mkdtempSync(join(tmpdir(), 'cashe-configured-'));
afterEach(() => place.end());
afterAll(() => rmSync(directory, { recursive: true }));

async function restarted(node: RunningNode, options: EmbeddedNodeOptions): Promise<RunningNode> {
  await node.stop();
  return place.node(options);
}

async function capacityOf(node: RunningNode, change?: number): Promise<number | undefined> {
  const admin = await connectAdmin({ endpoints: [node.clientAddress] });
  if (change !== undefined) await admin.changeSettings({ changes: { entriesMax: change } });
  return (await admin.getSettings({}).finally(() => admin.close())).settings?.cache?.entriesMax;
}

it('applies a changed setting once, so that a restart undoes no command', async () => {
  let node = await restarted(await place.node({ capacity: 100 }), { capacity: 200 });
  expect(await capacityOf(node)).toBe(200);
  await capacityOf(node, 300);
  node = await restarted(node, { capacity: 200 });
  expect(await capacityOf(node)).toBe(300);
});

it('serves no write under the old settings', async () => {
  const config = join(directory, 'shards.json');
  writeFileSync(
    config,
    JSON.stringify({ cluster: { groups: 2 }, limits: { call_deadline_ms: 120_000 } }),
  );
  await (await place.node({ config })).stop();
  const node = await place.start({ config, defaultTtlMs: 3_600_000, redis: '127.0.0.1:0' });
  const redis = new RespClient(node.redisAddress!);
  const cashe = await place.client(node, undefined, {
    timeoutMs: 120_000,
    connectTimeoutMs: 120_000,
  });
  const writes = [redis.call('SET', 'redis', 'x'), cashe.set('sdk', 'x')];
  const [reply] = await Promise.all(writes).finally(() => redis.close());
  expect(reply).toBe('+OK');
  for (const key of ['redis', 'sdk']) expect(await cashe.commands.pttl(key)).toBeGreaterThan(0);
});

it('stops for a change that the cluster cannot take, and starts again without it', async () => {
  const withGroups = (groups: number): EmbeddedNodeOptions => {
    const config = join(directory, `${groups}.json`);
    writeFileSync(config, JSON.stringify({ cluster: { groups } }));
    return { config };
  };
  await (await place.node(withGroups(2))).stop();
  for (const [change, key] of [
    [{ ...withGroups(2), slotHash: 'redis' }, 'cluster.slot_hash'],
    [withGroups(3), 'cluster.groups'],
  ] as const) {
    expect(await (await place.start(change)).closed).toEqual({
      kind: 'failed',
      message: expect.stringMatching(`${key}.*undo the change`),
    });
  }
  await place.node(withGroups(2));
});

it('serves nobody under the old policy, and starts again after following its advice', async () => {
  const first = await place.node({});
  const stranger = await place.client(first, undefined, { timeoutMs: 120_000 });
  await stranger.set('salary', 'secret');
  await first.stop();
  const read = codeOf(stranger.get('salary'));
  const access = place.policies.of({ root: everything });
  const second = await place.node({ access, listen: first.clientAddress });
  expect(await read).toBe('PERMISSION_DENIED');

  const byCommand = place.policies.of({ root: everything, ci: grants('', 'read') });
  await place.setPolicy(second, byCommand);
  await second.stop();
  const edited = place.policies.of({ root: everything, web: grants('', 'read') });
  expect(await (await place.start({ access: edited })).closed).toEqual({
    kind: 'failed',
    message: expect.stringContaining('remove access.roles, access.bindings and access.tokens'),
  });
  expect((await place.policy(await place.node({}))).roles).toEqual(byCommand.roles);
});

it('admits a TLS client without credentials only once the policy binds anonymous', async () => {
  const ca = new TestCa();
  const files = Object.entries({ ...ca.node('raft0'), ca: ca.cert }).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return [name, join(directory, name)];
  });
  const options = {
    tls: { ...Object.fromEntries(files), clientAuth: 'none' },
    rest: '127.0.0.1:0',
    redis: '127.0.0.1:0',
    redisCluster: '127.0.0.1:0',
    compat: true,
  };
  const tls = { ca: ca.cert };
  const attempts = async (node: RunningNode): Promise<unknown[]> => {
    const sdk = place.client(node, undefined, { tls }).then((client) => client.set('k', 'v'));
    const code = await codeOf(sdk);
    const redis = [node.redisAddress, node.redisClusterAddress].flatMap((address) =>
      ['GET k', 'PUBLISH news x'].map(async (command) => {
        const client = new RespClient(address!, tls);
        return client.call(...command.split(' ')).finally(() => client.close());
      }),
    );
    const rest = ['/v1/keys/k', '/v1/cluster', '/get/k'].map(
      (path) =>
        new Promise((resolve, reject) => {
          get(`https://${node.restAddress}${path}`, { ...tls, agent: false }, (response) =>
            resolve(response.resume().statusCode),
          ).on('error', reject);
        }),
    );
    return Promise.all([code, ...redis, ...rest]);
  };
  const node = await place.node(options);
  const noAuth = Array(4).fill('-NOAUTH Authentication required.');
  expect(await attempts(node)).toEqual(['PERMISSION_DENIED', ...noAuth, 403, 403, 403]);
  const open = await restarted(node, { ...options, access: forEverybody });
  expect(await attempts(open)).toEqual(['OK', 'v', 0, 'v', 0, 200, 200, 200]);
});

it('shows no counter to a principal that may only write', async () => {
  const access = place.policies.of({ root: everything, writer: grants('', 'write') });
  const node = await place.node({ access });
  const writer = await place.client(node, 'writer');
  await writer.set('code', '4928');
  const calls = [
    writer.increment('code', 0),
    writer.transaction({ then: [{ increment: 'code' }] }),
    writer.getAndTouch('code', { ttlMs: 1000 }),
    writer.commands.incrby('code', 0),
  ];
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'PERMISSION_DENIED'));
});

// Load tokens over gRPC and REST, and what a near cache learns from real nodes.
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { GetManyRequest, KVClient, SetManyRequest } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { RestNodes, sendRequest } from '../../server/test/frontends/rest/support/rest-nodes.js';
import { Calls } from '../src/calls/calls.js';
import { connect } from '../src/index.js';

const places = new RestNodes();
const opened = [];
afterAll(async () => {
  await Promise.all(opened.map((one) => one.close()));
  await places.stopAll();
});

async function clientOf({ clientAddress }, token, options) {
  const limits = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };
  opened.push(
    await connect({ endpoints: [clientAddress], token, appVersion: '1', ...limits, ...options }),
  );
  return opened.at(-1);
}

describe('load tokens', () => {
  let nodes = [];
  beforeAll(async () => {
    nodes = await places.three();
  });

  it.each([0, 1, 2])('work over REST on node %d', async (at) => {
    const path = `/v1/keys/rest${at}`;
    async function load(duringQuery) {
      const headers = { 'cashe-tags': 't' };
      const miss = await sendRequest(nodes[at], 'GET', `${path}?load=true`, { headers });
      await duringQuery?.();
      headers['cashe-load-token'] = miss.headers.get('cashe-load-token');
      return [
        miss.status,
        (await sendRequest(nodes[0], 'PUT', path, { headers, body: 'v' })).status,
      ];
    }
    const cashe = await clientOf(nodes[0]);
    expect(await load(() => sendRequest(nodes[1], 'DELETE', path))).toEqual([404, 412]);
    expect(await load(() => cashe.invalidateTag('t'))).toEqual([404, 412]);
    expect(await load()).toEqual([404, 200]);
  });

  it('cover the tags that only the PUT names, and change after a rejection', async () => {
    const cashe = await clientOf(nodes[0]);
    const miss = async () =>
      (await sendRequest(nodes[1], 'GET', '/v1/keys/late?load=true')).headers.get(
        'cashe-load-token',
      );
    async function put(token) {
      const headers = { 'cashe-load-token': token, 'cashe-tags': 'row' };
      return (await sendRequest(nodes[2], 'PUT', '/v1/keys/late', { headers, body: 'v' })).status;
    }
    const token = await miss();
    await cashe.invalidateTag('another row');
    expect(await miss()).toBe(token);
    await cashe.invalidateTag('row');
    expect(await put(token)).toBe(412);
    await cashe.invalidateTag('row');
    expect(await put(await miss())).toBe(200);
  });

  it.each([0, 1, 2])('work over gRPC on node %d', async (at) => {
    const kv = new KVClient(nodes[at].clientAddress, credentials.createInsecure());
    opened.push(kv);
    const keys = [`kept${at}`, `deleted${at}`];
    const read = () => promisify(kv.getMany).call(kv, GetManyRequest.create({ keys, load: true }));
    const entries = (await read()).results.map(({ loadToken }, n) => ({ key: keys[n], loadToken }));
    await promisify(kv.delete).call(kv, { key: keys[1] });
    const { results } = await promisify(kv.setMany).call(kv, SetManyRequest.create({ entries }));
    expect(results).toMatchObject([{ conditionFailed: false }, { conditionFailed: true }]);
    expect((await read()).results).toMatchObject([
      { found: true, loadToken: undefined },
      { found: false, loadToken: expect.any(String) },
    ]);
  });

  it('store more values of one query than fit the queue of a client', async () => {
    const cashe = await clientOf(nodes[0], undefined, { waitingBytesMax: 100_000 });
    const keys = Array.from({ length: 30 }, (_, at) => `many:${at}`);
    await cashe.getOrSetMany(keys, () => new Map(keys.map((key) => [key, 'v'.repeat(10_000)])));
    expect(await cashe.count({ prefix: 'many:' })).toBe(30);
  });

  it('are not confused with an unconditional write or a stale read', async () => {
    const put = (token) =>
      sendRequest(nodes[0], 'PUT', '/v1/keys/k', { headers: { 'cashe-load-token': token } });
    expect([(await put('')).status, (await put('0.1.x.1')).status]).toEqual([400, 412]);
    const stale = await sendRequest(nodes[0], 'GET', '/v1/keys/k?load=true&consistency=stale');
    expect(stale.json.message).toContain('a stale read cannot return a load token');
  });
});

describe('a near cache', () => {
  const grants = ['read', 'write', 'admin'].map((verb) => ({ verb, prefix: '' }));
  const access = {
    roles: [
      { name: 'owner', grants },
      { name: 'guest', grants: [{ verb: 'read', prefix: 'rows:open' }] },
      { name: 'editor', grants: ['read', 'write'].map((verb) => ({ verb, prefix: 'rows:open' })) },
    ],
    bindings: ['owner', 'guest', 'editor'].map((role) => ({ principal: `token/${role}`, role })),
    tokens: ['owner', 'guest', 'editor'].map((name) => ({
      name,
      sha256: createHash('sha256').update(name).digest('hex'),
    })),
  };
  let [owner, guest, editor] = [];
  beforeAll(async () => {
    const node = await places.one({ access });
    [owner, guest] = [await clientOf(node, 'owner'), await clientOf(node, 'guest')];
    editor = await clientOf(node, 'editor');
  });

  it('is passed by a read of the tags, which returns those that the caller may read', async () => {
    const tags = ['rows:open\u001b[2J', 'secret'];
    await owner.set('rows:open9', '9', { tags });
    const rows = guest.namespace('rows', { near: true });
    expect(await rows.getEntry('open9')).not.toHaveProperty('tags');
    expect((await rows.getEntry('open9', { withTags: true })).tags).toEqual(['open\u001b[2J']);
    expect((await guest.getEntry('rows:open9', { withTags: true })).tags).toEqual([tags[0]]);
    expect((await owner.getEntry('rows:open9', { withTags: true })).tags).toEqual(tags);
    const [described] = await editor.commands.execute(['cashe.mdescribe', 'rows:open9']);
    expect(described.slice(4)).toEqual([tags[0]]);
  });

  it('follows a tag that it may not read, without learning such keys or tags', async () => {
    const read = jest.spyOn(Calls.prototype, 'read');
    const rows = guest.namespace('rows', { near: true });
    await owner.set('rows:open1', '1', { tags: ['secret tag'] });
    await owner.set('rows:open2', '2');
    await rows.getMany(['open1', 'open2']);
    await owner.set('rows:secret', '3');
    await owner.invalidateTag('secret tag');
    expect(await rows.getMany(['open1', 'open2'])).toEqual([undefined, 2]);
    expect(rows.stats().localHits).toBe(1);
    const received = JSON.stringify(await Promise.all(read.mock.results.map(({ value }) => value)));
    expect(received).toContain('"isTag":true');
    expect(received).not.toContain('secret');
  });

  it('lets no client void a load that it may not write', async () => {
    await owner.getOrSet('rows:open3', async () => {
      await expect(guest.clear({ prefix: 'rows:open' })).rejects.toThrow('PERMISSION_DENIED');
      await expect(guest.delete('rows:open3')).rejects.toThrow('PERMISSION_DENIED');
      return 'v';
    });
    expect(await owner.get('rows:open3')).toBe('v');
  });

  it('serves no value after its permission was revoked', async () => {
    const rows = guest.namespace('rows', { near: true });
    await owner.set('rows:open4', '4');
    await rows.get('open4');
    const { policy, revision } = await owner.admin.getAccess();
    policy.roles.find(({ name }) => name === 'guest').grants[0].prefix = 'other';
    await owner.admin.setAccess({ policy, expectedRevision: revision });
    await expect(rows.get('open4')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  });
});

import { groupOfKey } from '@cashe/codec';
import { ConfigureNodeRequest } from '@cashe/proto';
import { status } from '@grpc/grpc-js';
import type { RunningNode } from '../../../../src/index.js';
import { everything, grants, Place } from '../../../support/access-node.js';
import { responseOf } from '../../../support/api-fixture.js';
import { errorInfoOf } from '../../../support/error-info.js';
import { until } from '../../../support/until.js';
import { RestNodes } from '../../rest/support/rest-nodes.js';
import { bytes, DataClient, methods } from './support/data-client.js';

const metricsOf = async (node: RunningNode): Promise<string> =>
  (await fetch(`http://${node.metricsAddress}/metrics`)).text();
const untilBlocked = (node: RunningNode): Promise<void> =>
  until(
    async () => /^cashe_unary_calls_in_flight 1$/m.test(await metricsOf(node)),
    'a blocked call',
  );
const reasonOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'OK',
    ({ metadata }) => errorInfoOf(metadata).reason,
  );
const x = bytes('x');
const waitMs = 60_000;

describe('on three nodes with two shards', () => {
  const places = new RestNodes();
  let nodes: readonly RunningNode[];
  let one: DataClient;
  let other: DataClient;

  beforeAll(async () => {
    nodes = await places.threeWith(3, { metrics: '127.0.0.1:0' });
    [one, other] = nodes.slice(0, 2).map((node) => new DataClient(node.clientAddress));
  });
  afterAll(async () => {
    one.close();
    other.close();
    await places.stopAll();
  });

  const [a, b] = [1, 2].map((group) => [...'abcdefgh'].find((key) => groupOfKey(key, 3) === group));
  const push = ['Lists/Push', { key: b, elements: [x] }];
  const add = (key) => ['Streams/Add', { key, fields: [{ name: x }] }];
  const entries = [{ id: expect.stringMatching(/^\d{13}-/), fields: [{ name: 'x', value: '' }] }];

  it.each([
    ['Lists/Pop', { keys: [a, b] }, push, { found: true, key: b, elements: ['x'] }],
    ['Lists/Move', { source: b, destination: a }, push, { found: true, element: 'x' }],
    [
      'SortedSets/Pop',
      { keys: ['z'] },
      ['SortedSets/Increment', { key: 'z', member: x, delta: 2 }],
      { members: [{ member: 'x', score: 2 }] },
    ],
    ['Streams/Read', { key: 'log' }, add('log'), { entries }],
    ['Streams/ReadGroup', { key: 'jobs', group: 'g', consumer: 'c' }, add('jobs'), { entries }],
  ])('%s waits for a write through another node', async (name, request, write, response) => {
    if (request.group) await one.call('Streams/CreateGroup', request);
    const waiting = one.call(name, { ...request, waitMs });
    await untilBlocked(nodes[0]);
    await other.call(...write);
    expect(await waiting).toMatchObject(response);
  });

  it.each([
    ['Hashes/Scan', 'Hashes/Set', 'fields', (name) => ({ name })],
    ['Sets/Scan', 'Sets/Add', 'members', (member) => member],
    ['Lists/Range', 'Lists/Push', 'elements', (element) => element],
    ['SortedSets/Range', 'SortedSets/Add', 'members', (member) => ({ member })],
  ])('%s returns everything once, 100 at a time', async (read, write, field, itemOf) => {
    const items = Array.from({ length: 250 }, (_, at) => itemOf(bytes(`${at}`)));
    await one.call(write, { key: read, [field]: items });
    const pages = (await other.pages(read, { key: read })).map((page) => page[field]);
    expect(pages.map(({ length }) => length)).toEqual([100, 100, 50]);
    expect(new Set(pages.flat().map((item) => JSON.stringify(item))).size).toBe(250);
  });

  it("keeps a page within a client's default limit of 4 MiB", async () => {
    const elements = [Buffer.alloc(900_000)];
    for (let left = 5; left > 0; left--) await one.call('Lists/Push', { key: 'big', elements });
    const pages = await one.pages('Lists/Range', { key: 'big' });
    expect(pages.map((page) => page.elements.length)).toEqual([4, 1]);
  });

  it('returns valid text for a group with a binary name', async () => {
    await one.execute(['XGROUP', 'CREATE', 's', bytes('g\xff'), 0, 'MKSTREAM']);
    const { groups } = await one.call('Streams/ListGroups', { key: 's' });
    expect(groups).toMatchObject([{ name: 'g\ufffd' }]);
  });

  it('caps a count at 2^53 - 1, so that every client can read its page', async () => {
    await one.execute(['XADD', 'retried', '1-0', 'f', 'v']);
    await one.execute(['XGROUP', 'CREATE', 'retried', 'g', 0]);
    const count = ['RETRYCOUNT', '9007199254740993'];
    await one.execute(['XCLAIM', 'retried', 'g', 'c', 0, '1-0', 'FORCE', ...count]);
    const { entries } = await one.call('Streams/ListPending', { key: 'retried', group: 'g' });
    expect(entries.map(({ deliveries }) => `${deliveries}`)).toEqual(['9007199254740991']);
  });

  it("gives a command's error code as the reason", async () => {
    await one.execute(['SET', 'text', 1]);
    const fail = (code) => ({ script: `return redis.error_reply('${code} sorry')` });
    const calls = [
      one.call('Hashes/Get', { key: 'text' }),
      one.execute(['LLEN', 'text']),
      one.call('Streams/ReadGroup', { key: 'none', group: 'g', consumer: 'c', waitMs }),
      one.call('Scripts/Eval', fail('SOLD_OUT')),
      one.call('Scripts/Eval', fail('A'.repeat(20_000))),
    ];
    const reasons = ['WRONGTYPE', 'WRONGTYPE', 'NOGROUP', 'SOLD_OUT', 'INVALID_ARGUMENT'];
    expect(await Promise.all(calls.map(reasonOf))).toEqual(reasons);
  });

  it('counts each call under a name of its own', async () => {
    await Promise.allSettled([...methods.keys()].map((name) => one.call(name, {})));
    const verbs = new Set((await metricsOf(nodes[0])).match(/(?<=verb=")\w+\.\w+/g));
    expect(verbs.size).toBe(methods.size);
    expect(verbs).toContain('sortedSets.removeByRank');
  });
});

describe('with an access policy', () => {
  const place = new Place();
  let node: RunningNode;
  let client: DataClient;

  beforeAll(async () => {
    const access = place.policies.of({ root: everything, reader: grants('open:', 'read') });
    node = await place.node({ access, metrics: '127.0.0.1:0' });
    client = new DataClient(node.clientAddress);
  });
  afterAll(async () => {
    client.close();
    await place.end();
  });

  it('checks permissions, and audits denials', async () => {
    const asReader = (name, key) =>
      reasonOf(client.call(name, { key, members: [x] }, place.metadata('reader')));
    expect(await asReader('Sets/Contains', 'open:1')).toBe('OK');
    expect(await asReader('Sets/Contains', 'secret')).toBe('PERMISSION_DENIED');
    expect(await asReader('Sets/Add', 'open:1')).toBe('PERMISSION_DENIED');
    const denied = place.audited.filter(({ outcome }) => outcome === 'denied');
    expect(denied).toMatchObject(
      ['read', 'write'].map((action) => ({ principal: 'token/reader', action })),
    );
    const stranger = place.metadata('stranger');
    expect(await reasonOf(client.call('Sets/Length', {}, stranger))).toBe('UNAUTHENTICATED');
  });

  it('counts a waiting call against the quota on calls', async () => {
    const root = place.metadata('root');
    const request = ConfigureNodeRequest.create({ unaryCallsMax: 1 });
    await responseOf((done) => place.cluster(node).configureNode(request, root, done));
    const waiting = client.call('Lists/Pop', { keys: ['q'], waitMs }, root);
    await untilBlocked(node);
    const second = client.call('Lists/Length', { key: 'q' }, root);
    await expect(second).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    await (await place.client(node, 'root')).commands.rpush('q', 'x');
    expect((await waiting).elements).toEqual(['x']);
  });
});

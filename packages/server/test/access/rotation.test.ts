// Credentials are replaced while clients write, wait, watch and subscribe. Nothing may fail.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import type { AccessToken } from '@cashe/codec';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { newToken, tokenSha256 } from '../../src/frontends/shared/tokens.js';
import { codeOf, everything, Place } from '../support/access-node.js';
import { until } from '../support/api-fixture.js';
import { replaceFile, TestCa, TestPairFiles } from '../support/certificates.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

const ROTATIONS = 3;
const timeoutMs = 60_000;
const directory = mkdtempSync(join(tmpdir(), 'cashe-rotation-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Calls `rotate`, which must end the client's connections, while the client is in full use. */
async function expectUndisturbed(app: Cashe, other: Cashe, rotate: () => Promise<void>) {
  await other.commands.flushall();
  const { commands } = app;
  const watch = app.watch({ prefix: 'signal' });
  const subscription = app.subscribe('news');
  const options = { metadata: { 'x-tenant': 'shop' } };
  const generated = app.grpc.kv.watch({ prefix: 'signal' }, options);
  await Promise.all([watch.ready, subscription.ready, generated.next()]);
  const firstKey = async () => {
    for await (const { changes } of generated) if (changes.length > 0) return changes[0].key;
  };
  const firstOf = async (events, kind: string) => {
    for await (const event of events) if (event.kind === kind) return kind;
  };
  const waits = Promise.allSettled([
    commands.blpop(['mail'], 0).then((popped) => popped?.element),
    commands
      .consume('jobs', { group: 'g', consumer: 'c' })
      .next()
      .then(({ value }) => value?.fields),
    firstOf(watch, 'set'),
    firstOf(subscription, 'message'),
    firstKey(),
  ]);
  let isDone = false;
  let calls = 0;
  const failures: string[] = [];
  const steps = [() => app.increment('ops'), () => commands.incr('commands'), () => app.get('ops')];
  const loads = [...steps, ...steps, ...steps].map(async (step) => {
    for (; !isDone; calls++) await step().catch(({ message }) => failures.push(message));
  });
  let connections = 0;
  app.onStatus(({ kind }) => (connections += kind === 'connected' ? 1 : 0));
  try {
    for (let round = 0; round < ROTATIONS; round++) {
      const before = connections;
      await rotate();
      await until(() => connections > before);
      const settled = calls + 50;
      await until(
        () => calls > settled && app.status().nodes.every(({ state }) => state === 'ready'),
      );
    }
  } finally {
    isDone = true;
    await Promise.all(loads);
  }
  expect(failures).toEqual([]);

  await other.commands.rpush('mail', 'letter');
  await other.commands.xadd('jobs', '*', { name: 'job' });
  await other.set('signal', 'go');
  let hasEnded = false;
  void waits.then(() => (hasEnded = true));
  while (!hasEnded) await other.commands.publish('news', 'hello');
  const results = (await waits).map((one) => ('value' in one ? one.value : one.reason.message));
  expect(results).toEqual(['letter', { name: 'job' }, 'set', 'message', 'signal']);
}

describe('a token', () => {
  const root = newToken();
  const entryOf = (name: string, secret: string) => ({ name, sha256: tokenSha256(secret) });
  const roles = [{ name: 'all', grants: everything }];
  const bindings = [{ principal: 'token/*', role: 'all' }];
  const clients: Cashe[] = [];
  let cluster: RedisNodes;
  let operator: Cashe;

  async function open(token): Promise<Cashe> {
    const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
    clients.push(await connect({ endpoints, token, timeoutMs, readFrom: 'any' }));
    return clients.at(-1)!;
  }

  async function setTokens(...tokens: AccessToken[]): Promise<void> {
    const { policy, revision } = await operator.admin.getAccess({});
    const next = { ...policy, tokens: [{ name: 'root' }, ...tokens] };
    await operator.admin.setAccess({ policy: next, expectedRevision: revision });
  }

  /** Followers learn of a policy a moment after the leader. */
  async function untilKnown(secret: string): Promise<void> {
    for (const node of cluster.nodes) {
      const client = cluster.connect(node);
      while ((await client.call('AUTH', secret)) !== '+OK');
    }
  }

  beforeAll(async () => {
    const access = { roles, bindings, tokens: [entryOf('root', root)] };
    cluster = await startRedisNodes(3, { access });
    operator = await open(root);
  });
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  });

  it.each([
    ['a second secret of its name', () => 'app'],
    ['one of another name', (round: number) => `app${round}`],
  ])('is replaced by %s', async (_, nameOf) => {
    const file = join(directory, 'token');
    let round = 0;
    const issue = async (...kept: AccessToken[]): Promise<void> => {
      const secret = newToken();
      await setTokens(...kept, entryOf(nameOf(++round), secret));
      await untilKnown(secret);
      replaceFile(file, secret);
    };
    await issue();
    await expectUndisturbed(await open({ file }), operator, async () => {
      await issue({ name: nameOf(round), sha256: '' });
      await setTokens({ name: nameOf(round), sha256: '' });
    });
  });

  it('that is retired ends only the Redis connections that still use it', async () => {
    const [older, newer] = [newToken(), newToken()];
    await setTokens(entryOf('app', older), entryOf('app', newer));
    await untilKnown(newer);
    const [moved, left] = [cluster.connect(), cluster.connect()];
    expect(await moved.pipeline(['AUTH', older], ['AUTH', newer])).toEqual(['+OK', '+OK']);
    expect(await left.call('AUTH', older)).toBe('+OK');
    const popped = moved.call('BLPOP', 'queue', 0);

    await setTokens({ name: 'app', sha256: '' });
    await left.closed;
    await operator.commands.rpush('queue', 'job');
    expect(await popped).toEqual(['queue', 'job']);
    expect(await cluster.connect().call('AUTH', older)).toMatch(/^-WRONGPASS/);
  });

  it('that is removed fails the calls of a client that has no other', async () => {
    const secret = newToken();
    await setTokens(entryOf('app', secret));
    await untilKnown(secret);
    const app = await open(secret);
    const popped = codeOf(app.commands.blpop(['nothing'], 0));
    await app.set('k', 'v');
    await setTokens();
    expect([await codeOf(app.set('k', 'v')), await popped]).toEqual(
      Array(2).fill('UNAUTHENTICATED'),
    );
  });
});

it('a certificate is replaced by one of another name, and revoked', async () => {
  const [ca, place, crl] = [new TestCa(), new Place(), join(directory, 'ca.crl')];
  const pairs = [ca.client('app0')];
  const own = new TestPairFiles(directory, 'raft0', ca.cert, ca.node('raft0'));
  const files = new TestPairFiles(directory, 'app', ca.cert, pairs[0]!);
  const tlsOf = ({ caFile, certFile, keyFile }) => ({ ca: caFile, cert: certFile, key: keyFile });
  replaceFile(crl, ca.revocationList([]));
  try {
    const node = await place.node({
      tls: { ...tlsOf(own), crl },
      tuning: { certificatePollMs: 20 },
    });
    const app = await place.client(node, undefined, { tls: tlsOf(files), timeoutMs });
    const tls = { ca: ca.cert, ...ca.client('other') };
    await expectUndisturbed(
      app,
      await place.client(node, undefined, { tls, timeoutMs }),
      async () => {
        const next = ca.client(`app${pairs.length}`);
        files.replace(next);
        replaceFile(crl, ca.revocationList(pairs));
        pairs.push(next);
      },
    );
  } finally {
    await place.end();
  }
});

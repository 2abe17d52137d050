// A revoked certificate is rejected on every port, including on open connections, as soon as the
// revocation list is loaded. An invalid list changes nothing.
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { Agent, get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import { connect as connectSdk } from '@cashe/client';
import { IntroduceRequest, RaftClient } from '@cashe/proto';
import { credentials, type ServiceError, status } from '@grpc/grpc-js';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { TlsMaterial } from '../../src/net/tls-material.js';
import { realScheduler } from '../../src/system/real-time.js';
import { Place } from '../support/access-node.js';
import { responseOf, until } from '../support/api-fixture.js';
import { replaceFile, TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';
import { fakeLogger } from '../support/fake-logger.js';

const ca = new TestCa();
const pairs = { app: ca.client('app'), other: ca.client('other'), peer: ca.node('raft1') };
const place = new Place();
let directory = '';
let crl = '';
let files: TestPairFiles;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-revoked-'));
  crl = join(directory, 'ca.crl');
  files = new TestPairFiles(directory, 'raft0', ca.cert, ca.node('raft0'));
});
afterEach(() => place.end());
afterAll(async () => {
  await rm(directory, { recursive: true });
});

function channel({ cert, key }: TestPair) {
  return credentials.createSsl(Buffer.from(ca.cert), Buffer.from(key), Buffer.from(cert));
}

async function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'OK',
    ({ code }: ServiceError) => status[code] ?? String(code),
  );
}

/** Sends one request on the agent's keep-alive connection. */
function rest(node: RunningNode, agent: Agent): Promise<string> {
  return new Promise((resolve) => {
    const request = get(`https://${node.restAddress}/v1/cluster`, { agent }, (response) => {
      response.resume().on('end', () => resolve(String(response.statusCode)));
    });
    request.on('error', () => resolve('refused'));
  });
}

describe('a certificate that is revoked', () => {
  it('is disconnected on every port, while others are unaffected', async () => {
    replaceFile(crl, ca.revocationList([]));
    const { certFile: cert, keyFile: key, caFile } = files;
    const node = await place.node({
      id: 'raft0',
      rest: '127.0.0.1:0',
      tls: { cert, key, ca: caFile, crl },
      tuning: { certificatePollMs: 20 },
    });
    const clients = [pairs.app, pairs.other].map((pair) => place.cluster(node, channel(pair)));
    const agents = [pairs.app, pairs.other].map(
      (pair) => new Agent({ ca: ca.cert, ...pair, keepAlive: true, maxSockets: 1 }),
    );
    const query = (): Promise<readonly string[]> =>
      Promise.all([
        ...clients.map((one) => outcomeOf(responseOf((done) => one.status({}, done)))),
        ...agents.map((agent) => rest(node, agent)),
      ]);
    expect(await query()).toEqual(['OK', 'OK', '200', '200']);
    const raft = new RaftClient(node.raftAddress, channel(pairs.peer));
    const stream = raft.forward();
    let ended = '';
    stream.on('error', ({ code }: ServiceError) => {
      ended = status[code] ?? '';
    });
    const isUp = new Promise((resolve) => raft.waitForReady(Date.now() + 20_000, resolve));
    expect(await isUp).toBeUndefined();

    replaceFile(crl, ca.revocationList([pairs.app, pairs.peer]));
    // The stream is idle, so it can end only because its connection was closed.
    await until(() => ended !== '');
    expect(await query()).toEqual(['UNAUTHENTICATED', 'OK', 'refused', '200']);
    const again = new RaftClient(node.raftAddress, channel(pairs.peer));
    const rejected = new Promise<ServiceError>((resolve) => again.forward().on('error', resolve));
    expect(status[(await rejected).code]).toBe('UNAUTHENTICATED');
    for (const one of [raft, again]) one.close();
    for (const agent of agents) agent.destroy();
  });
});

describe('an intermediate CA', () => {
  const [ours, sibling] = [new TestCa('ours', ca), new TestCa('sibling', ca)];

  function start(trusted: string, list: string): Promise<RunningNode> {
    replaceFile(crl, list);
    const own = new TestPairFiles(directory, 'own', trusted, ours.node('raft0'));
    return place.node({
      id: 'raft0',
      rest: '127.0.0.1:0',
      redis: '127.0.0.1:0',
      tls: { cert: own.certFile, key: own.keyFile, ca: own.caFile, crl },
      tuning: { certificatePollMs: 20 },
    });
  }

  async function open(address: string | undefined, options: ConnectionOptions, request: string) {
    const port = Number(address?.split(':')[1]);
    const socket = connect({ host: '127.0.0.1', port, ca: ca.cert, ...options });
    let session: Buffer | undefined;
    socket
      .on('error', () => undefined)
      .on('session', (one) => {
        session = one;
      });
    socket.write(request);
    const [reply] = await once(socket, 'data');
    return { socket, session, reply: String(reply) };
  }

  /** Whether the client, peer, REST and Redis ports serve a new connection. */
  async function served(node: RunningNode, pair: TestPair): Promise<readonly boolean[]> {
    const raft = new RaftClient(node.raftAddress, channel(pair));
    const outcomes = [
      await outcomeOf(responseOf((done) => place.cluster(node, channel(pair)).status({}, done))),
      await outcomeOf(responseOf((done) => raft.introduce(IntroduceRequest.create(), done))),
    ];
    raft.close();
    const { socket, reply } = await open(node.redisAddress, pair, 'PING\r\n');
    socket.destroy();
    return [
      ...outcomes.map((outcome) => outcome !== 'UNAUTHENTICATED'),
      (await rest(node, new Agent({ ca: ca.cert, ...pair }))) === '200',
      reply === '+PONG\r\n',
    ];
  }

  it('that is revoked loses every port, although its clients do not send it', async () => {
    const node = await start(ca.cert + sibling.cert, ca.revocationList([]));
    const { cert, key } = sibling.node('raft1');
    const pair = { cert: cert.replace(sibling.cert, ''), key };
    expect(await served(node, pair)).toEqual([true, true, true, true]);
    const { socket } = await open(node.redisAddress, pair, 'PING\r\n');
    replaceFile(crl, ca.revocationList([sibling]));
    await until(() => socket.destroyed);
    expect(await served(node, pair)).toEqual([false, false, false, false]);
    expect(await served(node, ours.node('raft1'))).toEqual([true, true, true, true]);
  });

  const reissued = new TestCa('sibling', ca, { keyOf: sibling });
  const expired = new TestCa('sibling', ca, { keyOf: sibling, validMs: -60_000 });
  const rootless = new TestCa('sibling', new TestCa('absent'), { keyOf: sibling });
  const below = new TestCa('sibling', ours, { keyOf: sibling });
  const retired = new TestCa('retired', ca);
  const belowRetired = new TestCa('sibling', retired, { keyOf: sibling });

  it.each<[string, boolean, TestCa[], TestCa[]]>([
    ['is listed last', true, [sibling, reissued], [sibling]],
    ['is listed first', true, [reissued, sibling], [sibling]],
    ['has another issuer', true, [sibling, below, ours], [sibling]],
    ['avoids a revoked issuer', true, [retired, belowRetired, sibling], [retired]],
    ['is revoked too', false, [sibling, reissued], [sibling, reissued]],
    ['has a revoked issuer', false, [sibling, belowRetired, retired], [sibling, retired]],
    ['has expired', false, [sibling, expired], [sibling]],
    ['leads to no trusted root', false, [sibling, rootless], [sibling]],
    ['has another key', false, [sibling, new TestCa('sibling', ca)], [sibling]],
  ])(
    'that is revoked, whose reissue %s, is accepted: %s',
    async (_how, isServed, listed, revoked) => {
      const trusted = [ca, ...listed].map(({ cert }) => cert).join('');
      const node = await start(trusted, ca.revocationList(revoked));
      expect(await served(node, sibling.node('raft1'))).toEqual(Array(4).fill(isServed));
    },
  );

  it('is checked for every connection, because no session is resumed', async () => {
    const node = await start(ca.cert, ca.revocationList([]));
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      for (const address of [node.redisAddress, node.restAddress]) {
        const options = { ...sibling.client('app'), maxVersion };
        const first = await open(address, options, 'PING\r\n');
        const session = first.session ?? first.socket.getSession();
        expect(session).toBeDefined();
        const second = await open(address, { ...options, session }, 'PING\r\n');
        expect(second.socket.isSessionReused()).toBe(false);
        for (const { socket } of [first, second]) socket.destroy();
      }
    }
  });

  it('can be trusted alone by nodes and the SDK, which keeps its siblings out', async () => {
    const node = await start(ours.cert, ours.revocationList([]));
    expect(await served(node, ours.node('raft1'))).toEqual([true, true, true, true]);
    expect(await served(node, sibling.node('raft1'))).toEqual([false, false, false, false]);
    const tls = { ca: ours.cert, ...ours.client('app') };
    await using cashe = await connectSdk({
      endpoints: [node.clientAddress],
      tls,
      timeoutMs: 60_000,
    });
    expect(await cashe.set('k', 'v')).toMatchObject({ applied: true });
  });
});

describe('a revocation list', () => {
  const other = new TestCa('another CA');
  const bad: readonly (readonly [string, string, string])[] = [
    ['of another CA', other.revocationList([]), 'that no CA in use signed'],
    ['that is none', 'nothing', 'holds no revocation list in PEM form'],
    [
      'that is cut',
      ca.revocationList([]).replace(/\n.*\n-----END/, '\n-----END'),
      'cannot be read',
    ],
    [
      'that is cut after a whole one',
      `${ca.revocationList([])}\n${ca.revocationList([]).slice(0, 100)}`,
      'cut off or damaged',
    ],
  ];

  function load(log = fakeLogger()): Promise<TlsMaterial> {
    const options = { files: { ...files.tls('require'), crlFile: crl }, nodeId: 'raft0', log };
    return TlsMaterial.load({ ...options, scheduler: realScheduler, pollMs: 5 });
  }

  it("that has the node's own certificate is reported, at a reload and at the start", async () => {
    replaceFile(crl, ca.revocationList([pairs.app]));
    const warnings: unknown[] = [];
    const log = { ...fakeLogger(), warn: (...entry: unknown[]) => void warnings.push(entry) };
    const material = await load(log);
    const before = material.current;
    expect(warnings).toEqual([]);
    replaceFile(crl, ca.revocationList([{ cert: String(before.cert) }]));
    await until(() => material.current !== before);
    material.close();
    (await load(log)).close();
    const reason = `${crl} revokes ${files.certFile} or one of its CAs`;
    expect(warnings).toEqual(Array(2).fill(['no other node can connect to this node', { reason }]));
  });

  it.each(bad)('%s fails the start with the reason', async (_what, text, error) => {
    replaceFile(crl, text);
    await expect(load()).rejects.toThrow(`${crl} `);
    await expect(load()).rejects.toThrow(error);
  });

  it.each(bad)('%s leaves the old list in effect and is logged', async (_what, text, why) => {
    replaceFile(crl, ca.revocationList([pairs.app]));
    const material = await load();
    const { revocations } = material.current;
    replaceFile(crl, text);
    await until(() => material.problem !== undefined);
    expect(material.problem).toContain(why);
    expect(material.current.revocations).toBe(revocations);
    material.close();
  });
});

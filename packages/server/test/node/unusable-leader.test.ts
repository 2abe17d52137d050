// A node that others cannot use does not lead. Three real nodes with mutual TLS reach each other
// through gates, which can stop passing new connections.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, connect as dial, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type RunningNode, startNode } from '../../src/index.js';
import { MemoryLogger } from '../rpc/support/nodes.js';
import { replaceFile, TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';
import { until } from '../support/until.js';

const ca = new TestCa();
const ids = ['n0', 'n1', 'n2'];
/** A connection that a stall ends cannot be opened again after the fault, so none may time out. */
const transport = { dialBackMs: 700, keepaliveTimeoutMs: 60_000, handshakeTimeoutMs: 30_000 };
const rulesFor = (nodes: readonly string[]): string[] =>
  ['admin/ops', ...nodes.map((id) => `node/${id}`)].map(
    (principal) => `${principal}=uri:spiffe://cashe/${principal}`,
  );

class LeadershipLog extends MemoryLogger {
  /** The leader of each group, as this node knows it. */
  readonly leaders = new Map<unknown, string>();

  override info(message: string, fields?: Readonly<Record<string, unknown>>): void {
    super.info(message, fields);
    if (message === 'leadership') this.leaders.set(fields?.['group'], String(fields?.['leader']));
  }

  override debug(): void {}
}

class Member {
  readonly id: string;
  readonly client: string;
  readonly raftPort: number;
  readonly gatePort: number;
  readonly log = new LeadershipLog();
  readonly files: TestPairFiles;
  readonly crl: string;
  readonly #gate: Server;
  readonly #sockets = new Set<Socket>();
  pair: TestPair;
  node: RunningNode | undefined;
  acceptsConnections = true;
  /** How often peers have dialled this node. */
  dials = 0;

  constructor(id: string, [clientPort = 0, raftPort = 0, gatePort = 0]: readonly number[]) {
    this.id = id;
    this.client = `127.0.0.1:${clientPort}`;
    this.raftPort = raftPort;
    this.gatePort = gatePort;
    this.pair = ca.node(id);
    this.files = new TestPairFiles(join(directory, id), id, ca.cert, this.pair);
    this.crl = join(directory, id, 'ca.crl');
    replaceFile(this.crl, ca.revocationList([]));
    this.#gate = createServer({ noDelay: true }, (socket) => this.#pass(socket));
    this.#gate.listen(gatePort, '127.0.0.1');
  }

  async start(identities = rulesFor(ids)): Promise<void> {
    const { certFile: cert, keyFile: key, caFile } = this.files;
    this.node = await startNode({
      id: this.id,
      dataDir: join(directory, this.id, 'data'),
      founders: members.map(({ id, client, raftPort }) => ({
        id,
        client,
        raft: `127.0.0.1:${raftPort}`,
      })),
      peerRoutes: Object.fromEntries(members.map((one) => [one.id, `127.0.0.1:${one.gatePort}`])),
      drainMs: 500,
      log: this.log,
      tls: { cert, key, ca: caFile, crl: this.crl, identities },
      tuning: { certificatePollMs: 10, transport },
    });
  }

  logged(text: string): number {
    return this.log.lines.filter((line) => line.includes(text)).length;
  }

  /** Returns false if the node has rejected the files, because they had expired by then. */
  async install(pair: TestPair): Promise<boolean> {
    const { serialNumber } = new X509Certificate(pair.cert);
    const rejections = this.logged('files not used');
    this.files.replace(pair);
    const isUsed = (): boolean => this.logged(serialNumber) > 0;
    await until(() => isUsed() || this.logged('files not used') > rejections, 'a reload');
    return isUsed();
  }

  async end(): Promise<void> {
    await this.node?.stop();
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#gate.close(), 'close');
  }

  #pass(socket: Socket): void {
    this.dials += 1;
    if (!this.acceptsConnections) {
      socket.destroy();
      return;
    }
    const onward = dial({ port: this.raftPort, host: '127.0.0.1', noDelay: true });
    for (const [one, other] of [
      [socket, onward],
      [onward, socket],
    ] as const) {
      this.#sockets.add(one);
      one.on('error', () => undefined).pipe(other);
      one.once('close', () => {
        this.#sockets.delete(one);
        other.destroy();
      });
    }
  }
}

let directory = '';
let members: Member[] = [];
let clients: Cashe<'string'>[] = [];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-unusable-'));
  const ports = [...(await freePorts(3 * ids.length))];
  members = ids.map((id) => new Member(id, ports.splice(0, 3)));
  await Promise.all(members.map((member) => member.start()));
  await Promise.all(members.map(({ node }) => node?.ready));
  const isConnected = (member: Member): boolean =>
    member.logged('peer connected') - member.logged('peer lost') === ids.length - 1;
  await until(() => members.every(isConnected), 'all connections');
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  clients = [];
  await Promise.all(members.map((member) => member.end()));
  rmSync(directory, { recursive: true });
});

async function clientOf(...some: readonly Member[]): Promise<Cashe<'string'>> {
  const client = await connect({
    endpoints: some.map((member) => member.client),
    tls: { ca: ca.cert, ...ca.admin('ops') },
    connectTimeoutMs: 60_000,
    timeoutMs: 60_000,
  });
  clients.push(client);
  return client;
}

/** Returns the leader of the last group, and then the other members. */
async function byRole(): Promise<[Member, ...Member[]]> {
  const find = () => members.find(({ id, log }) => [...log.leaders.values()].at(-1) === id);
  let leader: Member | undefined;
  await until(() => {
    leader = find();
    return leader !== undefined;
  }, 'a leader');
  return [leader!, ...members.filter((member) => member !== leader)];
}

/** Installs certificates that expire at one moment, and waits for it. */
async function expire(
  some: readonly Member[],
  issue = (id: string, validMs: number): TestPair => ca.node(id, { validMs }),
): Promise<void> {
  for (let validMs = 2_000; ; validMs *= 2) {
    const endMs = Date.now() + validMs;
    const used = await Promise.all(some.map((one) => one.install(issue(one.id, validMs))));
    if (used.every(Boolean)) return until(() => Date.now() > endMs + 1_000, 'the expiry');
  }
}

function untilChecked(member: Member, times: number): Promise<void> {
  const dials = member.dials + times;
  return until(() => member.dials >= dials, `checks of ${member.id}`);
}

async function expectServiceWithout(faulty: readonly Member[]): Promise<Cashe<'string'>> {
  const healthy = members.filter((member) => !faulty.includes(member));
  const isHealthy = (leader: string): boolean => healthy.some(({ id }) => id === leader);
  const leaders = (): string[] => healthy.flatMap(({ log }) => [...log.leaders.values()]);
  await until(() => leaders().every(isHealthy), 'usable leaders');
  const client = await clientOf(...healthy);
  const keys = Array.from({ length: 20 }, (_, at) => `key${at}`);
  await Promise.all(keys.map((key) => client.set(key, key)));
  expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys);
  return client;
}

const faults: Record<string, (leader: Member, others: readonly Member[]) => Promise<void>> = {
  'its certificate expires': (leader) => expire([leader]),
  'its CA expires': (leader) =>
    expire([leader], (id, validMs) => new TestCa('short', ca, { validMs }).node(id)),
  'its peers revoke its certificate': async ({ pair }, others) => {
    for (const { crl } of others) replaceFile(crl, ca.revocationList([pair]));
  },
  "its peers' rules stop accepting its name": async (_leader, others) => {
    for (const member of others) {
      await member.node?.stop();
      await member.start(rulesFor(others.map(({ id }) => id)));
    }
  },
  'it accepts no new connections': async (leader) => {
    leader.acceptsConnections = false;
  },
};

it.each(Object.entries(faults))('a leader is replaced when %s', async (_title, fault) => {
  const [leader, ...others] = await byRole();
  await fault(leader, others);
  await expectServiceWithout([leader]);
});

it('the only node with a valid certificate takes over', async () => {
  const [leader, follower] = await byRole();
  await expire([leader, follower!]);
  await expectServiceWithout([leader, follower!]);
});

it('such a node says why, gets no shard back, and leads again after the repair', async () => {
  const { admin } = await clientOf(...members);
  await admin.splitGroup({ group: 0, into: 3 });
  await until(async () => {
    const { replicas, waitsFor } = await admin.listMembers({});
    return waitsFor.length === 0 && replicas.filter(({ leader }) => leader).length > 2;
  }, 'the split');
  const [faulty] = await byRole();
  faulty.acceptsConnections = false;
  const client = await expectServiceWithout([faulty]);
  const transfer = () =>
    client.admin.transferLeadership({ group: 0, nodeId: faulty.id }, { retry: false });
  await expect(transfer()).rejects.toThrow(`${faulty.id} is stopping, or its peers cannot open`);
  const { health } = await (await clientOf(faulty)).admin.status({});
  expect(health?.warnings.join()).toContain('its peers cannot open new connections to it');

  faulty.acceptsConnections = true;
  await until(() => faulty.logged('accepts leaderships again') > 0, 'the recovery');
  await until(() => transfer().then(Boolean, () => false), 'a transfer to the repaired node');
});

it('open connections go on serving when all certificates expire', async () => {
  const client = await clientOf(...members);
  const [leader] = await byRole();
  await client.set('key', 'before');
  await expire(members);
  await untilChecked(leader, 16);
  await client.set('key', 'after');
  expect(await client.get('key')).toBe('after');
  expect(members.map((member) => member.logged('giving up a leadership'))).toEqual([0, 0, 0]);
});

// A removed node cannot rejoin, even with a valid certificate, until an admin readmits its id. Uses
// real nodes, with and without TLS.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FORMAT_VERSION } from '@cashe/codec';
import type { ClusterClient } from '@cashe/proto';
import { credentials, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { EmbeddedNodeOptions, RunningNode } from '../../src/index.js';
import { codeOf, Place } from '../support/access-node.js';
import { responseOf } from '../support/api-fixture.js';
import { TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';

const ca = new TestCa();
const pairs = { raft0: ca.node('raft0'), raft1: ca.node('raft1'), root: ca.admin('root') };
const place = new Place();
let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-removed-'));
});
afterEach(async () => {
  await place.end();
  await rm(directory, { recursive: true });
});

type Secured = Pick<EmbeddedNodeOptions, 'tls'>;

function secured(id: 'raft0' | 'raft1'): Secured {
  const files = new TestPairFiles(directory, id, ca.cert, pairs[id]);
  const { certFile: cert, keyFile: key, caFile } = files;
  return { tls: { cert, key, ca: caFile, clientAuth: 'request' } };
}

function channel({ cert, key }: TestPair) {
  return credentials.createSsl(Buffer.from(ca.cert), Buffer.from(key), Buffer.from(cert));
}

const grpcCode = async (promise: Promise<unknown>): Promise<string> =>
  status[Number(await codeOf(promise))] ?? 'OK';

const remove = (cluster: ClusterClient, replace: boolean): Promise<unknown> =>
  responseOf((done) => cluster.removeMember({ nodeId: 'raft1', replace }, done));
const readmit = (cluster: ClusterClient): Promise<unknown> =>
  responseOf((done) => cluster.readmitMember({ nodeId: 'raft1' }, done));

/** Sends a join request under the removed id, for the data directory `nodeUid`. */
function join1(cluster: ClusterClient, nodeUid: string): Promise<unknown> {
  const node = { nodeId: 'raft1', nodeUid, clientAddress: 'x:1', raftAddress: 'x:2' };
  const rest = { formatVersionMax: FORMAT_VERSION, clusterId: '', rejoin: true, roomBytes: 0 };
  const request = { ...node, ...rest, zone: '' };
  return responseOf((done) => cluster.addMember(request, done));
}

async function pair(of: (id: 'raft0' | 'raft1') => Secured): Promise<[RunningNode, RunningNode]> {
  const first = await place.node({ id: 'raft0', ...of('raft0') });
  const options = { id: 'raft1', join: first.clientAddress, ...of('raft1') };
  return [first, await place.node(options)];
}

describe('with TLS', () => {
  it('only an admin can readmit a removed node, and for one data directory', async () => {
    const [first, second] = await pair(secured);
    const [root, removed] = [pairs.root, pairs.raft1].map((one) =>
      place.cluster(first, channel(one)),
    ) as [ClusterClient, ClusterClient];
    await remove(root, false);
    expect(await second.closed).toMatchObject({ kind: 'removed' });
    for (const uid of ['a', 'b']) {
      expect(await grpcCode(join1(removed, uid.repeat(32)))).toBe('PERMISSION_DENIED');
    }
    expect(await grpcCode(readmit(removed))).toBe('PERMISSION_DENIED');
    await readmit(root);
    expect(await grpcCode(readmit(root))).toBe('NOT_FOUND');
    await join1(removed, 'a'.repeat(32));
    expect(await grpcCode(join1(removed, 'b'.repeat(32)))).toBe('INVALID_ARGUMENT');
  });
});

describe('without TLS', () => {
  it('a new node waits, and joins as soon as its id is readmitted', async () => {
    const [first, second] = await pair(() => ({}));
    const cluster = place.cluster(first);
    await remove(cluster, false);
    await second.closed;
    const dataDir = join(directory, 'new');
    const options = { id: 'raft1', join: first.clientAddress, dataDir };
    const again = await place.start(options);
    const own = place.cluster(again);
    let waitingFor = '';
    while (!waitingFor.includes('cashe readmit raft1')) {
      const view = await responseOf<{ waitingFor: string }>((done) => own.status({}, done));
      waitingFor = view.waitingFor;
    }
    await readmit(cluster);
    await again.ready;
  });

  it('replacing a node is one step', async () => {
    const [first, second] = await pair(() => ({}));
    await remove(place.cluster(first), true);
    await second.closed;
    const dataDir = join(directory, 'new');
    await place.node({ id: 'raft1', join: first.clientAddress, dataDir });
  });
});

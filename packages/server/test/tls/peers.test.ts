// For every peer RPC, both ends must have a node certificate from the cluster's CA that matches
// their claimed id. Uses real transports, and clients with each kind of wrong certificate.
import { encodeForwardRequest, FORMAT_VERSION } from '@cashe/codec';
import {
  AppendEntriesRequest,
  IntroduceRequest,
  PeerHello,
  RequestVoteRequest,
  TimeoutNowRequest,
} from '@cashe/proto';
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { checkedBundle } from '../../src/net/tls-bundle.js';
import { encodeBootstrapRequest } from '../../src/rpc/bootstrap-rpc.js';
import type { PeerMaterial } from '../../src/rpc/index.js';
import { callUnary, openStream, openUpload } from '../../src/rpc/service.js';
import { encodeChunk, snapshotHead } from '../../src/rpc/snapshot-codec.js';
import { heartbeat, othersOf, type TestNode, TestNodes, until } from '../rpc/support/nodes.js';
import { TestCa, type TestPair } from '../support/certificates.js';

const ca = new TestCa();
const foreignCa = new TestCa('another CA');
const nodes = new TestNodes();
const clients: Client[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await nodes.stopAll();
});

/** A node's TLS material, with a certificate for `id`. */
function materialOf(id: string, from: TestCa = ca): PeerMaterial {
  const { cert, key } = from.node(id);
  const files = { certFile: 'cert', keyFile: 'key', caFile: 'ca' };
  const texts = { cert: Buffer.from(cert), key: Buffer.from(key), ca: Buffer.from(from.cert) };
  const current = checkedBundle(texts, files, id, Date.now());
  return { current, onChange: () => () => undefined };
}

const withTls = { tls: (id: string) => materialOf(id) };

/** A client that presents the given certificate and accepts any server identity. */
function dial(node: TestNode, pair: TestPair | 'none' | 'plain'): Client {
  const [key, cert] = typeof pair === 'string' ? [] : [pair.key, pair.cert].map(Buffer.from);
  const any = { checkServerIdentity: () => undefined };
  const secure =
    pair === 'plain'
      ? credentials.createInsecure()
      : credentials.createSsl(Buffer.from(ca.cert), key, cert, any);
  const client = new Client(`localhost:${node.port}`, secure);
  clients.push(client);
  return client;
}

const hello: PeerHello = {
  protocolVersions: [2],
  logs: { ends: [], recoveredShards: [] },
  clusterId: 'c1',
  nodeId: 'n7',
  nodeUid: 'uid-7',
  settingsHash: 0,
  clientAddress: '',
  raftAddress: '',
  toNodeId: 'n1',
  formatVersionMax: FORMAT_VERSION,
  roomBytes: 0,
};

const head = { hello, group: 0, from: 7, to: 1, term: 1 };
const campaign = { preVote: false, lastLogIndex: 1, lastLogTerm: 1, leadershipTransfer: false };
const configuration = { voters: [1], votersOutgoing: [], learners: [], replicaIdMax: 7 };
const snapshot = { lastIncludedIndex: 1, lastIncludedTerm: 1, configuration };
const install = {
  ...({ kind: 'installSnapshotRequest', from: 7, to: 1, term: 1 } as const),
  clusterTime: 1,
  snapshot,
};

type Ended = (error: ServiceError | null) => void;

const calls: Readonly<Record<string, (client: Client, ended: Ended) => void>> = {
  appendEntries: (client, ended) => {
    const stream = openStream(client, 'appendEntries');
    stream.on('data', () => ended(null));
    stream.once('error', ended);
    stream.write(
      Buffer.from(AppendEntriesRequest.encode({ hello, messages: [], pauseMessages: [] }).finish()),
    );
  },
  forward: (client, ended) => {
    const stream = openStream(client, 'forward');
    stream.on('data', () => ended(null));
    stream.once('error', ended);
    const bytes = PeerHello.encode(hello).finish();
    stream.write(Buffer.from(encodeForwardRequest({ kind: 'hello', hello: bytes })));
  },
  requestVote: (client, ended) => {
    const bytes = Buffer.from(RequestVoteRequest.encode({ ...head, ...campaign }).finish());
    callUnary(client, 'requestVote', bytes, 5_000, ended);
  },
  timeoutNow: (client, ended) => {
    const bytes = Buffer.from(
      TimeoutNowRequest.encode(TimeoutNowRequest.fromPartial(head)).finish(),
    );
    callUnary(client, 'timeoutNow', bytes, 5_000, ended);
  },
  installSnapshot: (client, ended) => {
    const upload = openUpload(client, ended);
    upload.on('error', () => undefined);
    const first = snapshotHead(hello, 0, install, 0);
    upload.write(encodeChunk(first, 0, new Uint8Array(0), true));
    upload.end();
  },
  found: (client, ended) => {
    const request = { nodeId: 'n7', nodeUid: 'uid-7', foundersHash: '', genesis: undefined };
    callUnary(client, 'found', encodeBootstrapRequest(request), 5_000, ended);
  },
};
const names = Object.keys(calls);

function endOf(name: string, client: Client): Promise<string> {
  return new Promise((resolve) => {
    calls[name]?.(client, (error) =>
      resolve(error === null ? 'OK' : `${status[error.code]} ${error.details}`),
    );
  });
}

describe('the peer port with TLS', () => {
  it.each(names)('%s: requires a node certificate that matches the claimed id', async (name) => {
    const node = await nodes.start(1, withTls);
    const client = await endOf(name, dial(node, ca.client('app')));
    expect(client).toBe(
      'PERMISSION_DENIED this port requires a node certificate, ' +
        'but the certificate identifies client/app; ' +
        "this is a node's Raft port (--raftaddr), which serves only other nodes: " +
        'use its client port (--listenaddr, by default 3000)',
    );
    const other = await endOf(name, dial(node, ca.node('n9')));
    expect(other).toBe(
      'PERMISSION_DENIED IDENTITY_MISMATCH: node n7 has the certificate of node/n9',
    );
    expect(node.handler.messages).toEqual([]);
    const right = endOf(name, dial(node, ca.node('n7')));
    // There is no replica to respond to the vote, so only check that the request arrived.
    if (name === 'requestVote') await until(() => node.handler.messages.length > 0, 'the request');
    else expect(await right).not.toMatch(/PERMISSION_DENIED|UNAUTHENTICATED/);
  });

  it.each<[string, () => TestPair | 'none' | 'plain', RegExp]>([
    ['an admin', () => ca.admin('root'), /^PERMISSION_DENIED .* identifies admin\/root/],
    ['nobody', () => ca.issue(['urn:x']), /^PERMISSION_DENIED .* identifies nobody/],
    ['another CA', () => foreignCa.node('n7'), /^UNAUTHENTICATED .*does not verify/],
    ['the past', () => ca.expired('n7'), /^UNAUTHENTICATED .*CERT_HAS_EXPIRED/],
    ['no certificate', () => 'none', /^UNAUTHENTICATED .*none was sent.*Raft port/],
    ['plain text', () => 'plain', /^FAILED_PRECONDITION this port speaks TLS/],
  ])('rejects a client with %s', async (_who, pair, response) => {
    const node = await nodes.start(1, withTls);
    expect(await endOf('appendEntries', dial(node, pair()))).toMatch(response);
  });

  it('introduces a node that is waiting to join only to other nodes', async () => {
    const node = await nodes.start(1, withTls);
    const bytes = Buffer.from(IntroduceRequest.encode(IntroduceRequest.fromPartial({})).finish());
    const ended = new Promise<ServiceError | null>((resolve) => {
      callUnary(dial(node, ca.client('app')), 'introduce', bytes, 5_000, resolve);
    });
    expect((await ended)?.code).toBe(status.PERMISSION_DENIED);
  });
});

describe('nodes with TLS', () => {
  it('reach each other', async () => {
    const [one, two] = await nodes.startConnected(2, withTls);
    one?.transport.send(0, heartbeat(1, 2, 5));
    two?.transport.send(0, heartbeat(2, 1, 6));
    one?.transport.flush();
    two?.transport.flush();
    await until(() => one?.handler.kinds()[0] === 'heartbeatRequest', 'the message to one');
    await until(() => two?.handler.kinds()[0] === 'heartbeatRequest', 'the message to two');
  });

  it.each<[string, (id: string) => PeerMaterial, string]>([
    ['another node', () => materialOf('n3'), 'identifies node/n3, expected node/n2'],
    ['another CA', (id) => materialOf(id, foreignCa), 'certificate'],
    ['no TLS', () => undefined, 'wrong version number'],
  ])('do not accept %s as the peer they dialled', async (_what, tls, reason) => {
    const one = await nodes.start(1, withTls);
    const two = await nodes.start(2, { tls });
    one.transport.setPeers(othersOf(one, [one, two]));
    const reported = (): boolean =>
      one.logger.lines.some((line) => line.includes('not reached') && line.includes(reason));
    await until(reported, 'the reason');
    expect(one.handler.connected).toEqual([]);
  });

  it('do not trust an initial member with the certificate of another node', async () => {
    const one = await nodes.start(1, { ...withTls, attach: false });
    const two = await nodes.start(2, { ...withTls, attach: false });
    const found = { nodeUid: 'u', foundersHash: 'h', genesis: undefined };
    const reported = { blank: true, joining: false, roomBytes: 0, zone: '' };
    const response = { ...found, nodeId: 'n3', ...reported };
    two.transport.serveBootstrapRequests({ onFound: () => response });
    const requested = one.transport.queryInitialMember(
      `127.0.0.1:${two.port}`,
      { ...found, nodeId: 'n1' },
      5_000,
    );
    await expect(requested).rejects.toThrow('node n3 responded with the certificate of n2');
  });
});

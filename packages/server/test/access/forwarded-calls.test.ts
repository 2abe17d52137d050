// The peer port accepts forwarded calls only from members. A forwarder can claim any principal, so
// a node certificate alone must not be enough.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Code, codeName, FORMAT_VERSION } from '@cashe/codec';
import {
  type ForwardedAdmin,
  ForwardRequest,
  type ForwardResponse,
  type ListMembersResponse,
  RaftClient,
  RelayRequest,
  SetRequest,
  type StatusResponse,
} from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { Place } from '../support/access-node.js';
import { Messages, responseOf } from '../support/api-fixture.js';
import { TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';

const ca = new TestCa();
const pairs = {
  raft0: ca.node('raft0'),
  raft1: ca.node('raft1'),
  stranger: ca.node('stranger'),
  root: ca.admin('root'),
};
const place = new Place();
const channels: RaftClient[] = [];
let directory = '';
let node: RunningNode;
let view: StatusResponse;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-forwarded-'));
  node = await place.node({ id: 'raft0', tls: tlsOf('raft0') });
  const root = place.cluster(node, channel(pairs.root));
  view = await responseOf<StatusResponse>((done) => root.status({}, done));
  // A leader audits unknown peers only after it has applied an entry of its own term, and `ready`
  // can resolve before that. A completed write proves that it has.
  const kv = place.kv(node, channel(pairs.root));
  await responseOf((done) => kv.set(SetRequest.fromPartial({ key: 'k' }), done));
});
beforeEach(() => {
  place.audited.splice(0);
});
afterAll(async () => {
  for (const one of channels) one.close();
  await place.end();
  await rm(directory, { recursive: true });
});

function tlsOf(id: 'raft0' | 'raft1') {
  const files = new TestPairFiles(directory, id, ca.cert, pairs[id]);
  const { certFile: cert, keyFile: key, caFile } = files;
  return { cert, key, ca: caFile, clientAuth: 'request' } as const;
}

function channel({ cert, key }: TestPair) {
  return credentials.createSsl(Buffer.from(ca.cert), Buffer.from(key), Buffer.from(cert));
}

type ResponseKind = NonNullable<ForwardResponse['kind']>;
type Forward = (request: Parameters<typeof ForwardRequest.fromPartial>[0]) => Promise<ResponseKind>;

function helloOf(nodeId, nodeUid) {
  return {
    protocolVersions: [2],
    formatVersionMax: FORMAT_VERSION,
    logs: { ends: [], recoveredShards: [] },
    clusterId: view.clusterId,
    toNodeId: 'raft0',
    nodeId,
    nodeUid,
    clientAddress: 'x:1',
    raftAddress: 'x:2',
  };
}

/** Opens the call-forwarding stream with the given node's certificate. */
async function forwarding(nodeId: 'stranger' | 'raft1', nodeUid: string): Promise<Forward> {
  const raft = new RaftClient(node.raftAddress, channel(pairs[nodeId]));
  channels.push(raft);
  const stream = raft.forward();
  const responses = new Messages(stream);
  const hello = helloOf(nodeId, nodeUid);
  stream.write(ForwardRequest.fromPartial({ kind: { $case: 'hello', value: hello } }));
  await responses.next();
  return async (request) => {
    stream.write(ForwardRequest.fromPartial(request));
    const { kind } = await responses.next();
    if (kind === undefined) throw new Error('an answer without a kind');
    return kind;
  };
}

const invented = { principal: 'admin/invented', address: '192.0.2.1:1' };
const batch = { transmission: 1, remainingMs: 5_000, ops: new Uint8Array(8) };
const requested = { ...invented, transmission: 1, remainingMs: 5_000 };
const entriesMax = { changes: { entriesMax: 500 } };

const calls: readonly (readonly [string, Parameters<Forward>[0]])[] = [
  ['to read the access policy', admin({ $case: 'getAccess', value: {} })],
  ['to change settings', admin({ $case: 'changeSettings', value: entriesMax })],
  ['to open a session', { kind: { $case: 'open', value: { open: batch, ...invented } } }],
  ['to read', { kind: { $case: 'read', value: { batch, ...invented } } }],
  ['to write', { kind: { $case: 'write', value: { batch, ...invented } } }],
];

function admin(
  kind: Parameters<typeof ForwardedAdmin.fromPartial>[0]['kind'],
): Parameters<Forward>[0] {
  return { kind: { $case: 'admin', value: { ...requested, kind } } };
}

function codeOf(responded: ResponseKind): string {
  if (responded.$case === 'hello') return 'hello';
  return codeName(responded.value.code as Code);
}

describe('calls forwarded on behalf of an admin', () => {
  it.each(calls)('are denied to a non-member: %s', async (_what, call) => {
    const forward = await forwarding('stranger', 'e'.repeat(32));
    const responded = await forward(call);
    expect(responded.value).toMatchObject({ message: expect.stringContaining('NOT_A_MEMBER') });
    expect(codeOf(responded)).toBe('UNAVAILABLE');
    expect(place.audited).toMatchObject([
      { principal: 'admin/invented', source: '192.0.2.1:1', via: 'stranger', outcome: 'denied' },
    ]);
  });

  it.each([
    { $case: 'backup', value: { group: 0 } },
    { $case: 'status', value: {} },
  ])('are denied to a non-member that relays them: %j', async (call) => {
    const raft = new RaftClient(node.raftAddress, channel(pairs.stranger));
    channels.push(raft);
    const hello = helloOf('stranger', 'e'.repeat(32));
    const responses = raft.relay(RelayRequest.fromPartial({ hello, ...invented, call }));
    await expect(responses.toArray()).rejects.toThrow('NOT_A_MEMBER');
  });

  it('are accepted from a member with the right nodeUid until its removal', async () => {
    const join = node.clientAddress;
    const member = await place.node({ id: 'raft1', join, tls: tlsOf('raft1') });
    const root = place.cluster(node, channel(pairs.root));
    const { members } = await responseOf<ListMembersResponse>((done) => root.listMembers({}, done));
    const nodeUid = members.find(({ nodeId }) => nodeId === 'raft1')?.nodeUid ?? '';
    const [own, other] = [
      await forwarding('raft1', nodeUid),
      await forwarding('raft1', 'e'.repeat(32)),
    ];
    for (const [, call] of calls) {
      expect(codeOf(await own(call))).not.toBe('UNAVAILABLE');
      expect(codeOf(await other(call))).toBe('UNAVAILABLE');
    }
    await responseOf((done) => root.removeMember({ nodeId: 'raft1', replace: false }, done));
    await member.closed;
    // Uses the stream that was opened before the removal.
    for (const [, call] of calls) expect(codeOf(await own(call))).toBe('UNAVAILABLE');
  });
});

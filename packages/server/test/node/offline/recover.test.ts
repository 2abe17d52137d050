// Tests that `cashe recover` accepts only a recoverable directory that is unchanged since its
// report, and modifies nothing before then. Uses one node's real directory in successive states.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openPolicy } from '@cashe/codec';
import {
  type ClusterServer,
  ClusterService,
  StatusResponse,
  WatchTopologyResponse,
} from '@cashe/proto';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { append, hardState, records } from '../../../../core/wal/test/support/wal.js';
import {
  genesisTerms,
  type Identity,
  newGenesisRecord,
  readGenesis,
} from '../../../src/node/bootstrap/records.js';
import { openRecovery } from '../../../src/node/offline/recover.js';
import { Storage } from '../../../src/node/wiring/storage.js';
import { resolve } from '../../support/config.js';

const MIB = 1024 * 1024;
const sizes = { segmentBytes: 12 * MIB, walBytesMax: 64 * MIB };
const founders = ['n1', 'n2', 'n3'].map((nodeId, i) => ({
  nodeId,
  nodeUid: nodeId.repeat(16),
  clientAddress: `127.0.0.1:${i + 1}`,
  raftAddress: '',
  zone: '',
}));
const genesis = genesisOf(founders, 1);
const identity: Identity = { nodeId: 'n1', replicaId: 1, members: genesis.founders };

function genesisOf(nodes: typeof founders, keyGroups: number): ReturnType<typeof readGenesis> {
  const terms = genesisTerms({ settings: {}, access: openPolicy, keyGroups }, 2 ** 30);
  return readGenesis(newGenesisRecord(nodes, terms));
}

let home = '';
beforeAll(async () => {
  home = await mkdtemp(join(tmpdir(), 'cashe-recover-'));
});
afterAll(() => rm(home, { recursive: true, force: true }));

function open(groups?: readonly number[], name = 'n1'): ReturnType<typeof openRecovery> {
  const { options } = resolve({ 'node.data_dir': join(home, name) });
  const log = { ...options.log, auditFile: join(home, 'audit.log') };
  const scope = { groups, from: [], isLossAccepted: false };
  return openRecovery({ ...options, log, raft: { ...options.raft, ...sizes } }, scope);
}

async function withStorage(run: (storage: Storage) => Promise<void>, name = 'n1'): Promise<void> {
  const storage = await Storage.open(join(home, name), sizes);
  await run(storage);
  await storage.close();
}

describe('the data directory of a node', () => {
  it('without a cluster has nothing to recover', async () => {
    await expect(open()).rejects.toThrow(/ENOENT/);
    await withStorage(async () => undefined);
    await expect(open()).rejects.toThrow(/n1 belongs to no cluster: there is nothing to recover/);
  });

  it('reports each group and which other members respond', async () => {
    await withStorage((storage) => storage.admit({ genesis, identity }));
    const { report } = await open();
    expect(report).toMatchObject({ nodeId: 'n1', isAlone: false, refusal: undefined });
    expect(report.groups).toEqual([
      expect.objectContaining({ group: 0, voters: ['n1', 'n2', 'n3'], lastIndex: 0 }),
    ]);
    expect(report.members.map(({ nodeId, isAlive }) => [nodeId, isAlive])).toEqual([
      ['n2', false],
      ['n3', false],
    ]);
    await expect(open([1])).rejects.toThrow(/n1 has no shard 1, only 0/);
  });

  it('is not changed if the node has run since the report', async () => {
    const recovery = await open();
    await withStorage(async (storage) => {
      const { wal } = await storage.log({ genesis, identity });
      await append(wal, records(0, { hardState: hardState(7) }));
    });
    await expect(recovery.run()).rejects.toThrow(/n1 has run since the report was made/);
    expect((await open()).report.isAlone).toBe(false);
    await (await open()).run();
    expect((await open()).report).toMatchObject({ isAlone: true, groups: [{ voters: ['n1'] }] });
  });

  it('of a removed node cannot be recovered', async () => {
    await withStorage(async (storage) => {
      await storage.log({ genesis, identity });
      await storage.bury(identity);
    });
    await expect(open()).rejects.toThrow(/n1 was removed from its cluster/);
  });
});

/** A fake member that hosts only group 0 and reports these replicas of group 1. */
async function playMember(
  nodeUid: string,
  replicaIds: readonly number[],
): Promise<[Server, number]> {
  const server = new Server({ 'grpc.enable_channelz': 0 });
  const replicas = replicaIds.map((replicaId) => ({ group: 1, replicaId }));
  const service: Pick<ClusterServer, 'status' | 'watchTopology'> = {
    status: (_call, done) => done(null, StatusResponse.create({ nodeUid, groups: [{ group: 0 }] })),
    watchTopology: (call) => {
      call.write(WatchTopologyResponse.create({ appliedIndex: 60, replicas }));
    },
  };
  server.addService(ClusterService, service);
  const port = await new Promise<number>((done, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) done(bound);
      else reject(error);
    });
  });
  return [server, port];
}

it.each<[string, readonly number[], string | undefined]>([
  [
    'moved away while its node was down is not recovered from there',
    [57, 58, 59],
    'was moved away',
  ],
  ['is still to be on its node is recovered', [1, 58, 59], undefined],
])('a group that %s', async (_, replicaIds, rejection) => {
  const [server, port] = await playMember('n2'.repeat(16), replicaIds);
  const clientAddress = `127.0.0.1:${port}`;
  const nodes = founders.map((one) => (one.nodeId === 'n2' ? { ...one, clientAddress } : one));
  const two = genesisOf(nodes, 2);
  const name = `of ${replicaIds[0]}`;
  const admission = { genesis: two, identity: { ...identity, members: two.founders } };
  await withStorage((storage) => storage.admit(admission), name);
  const { report } = await open([1], name);
  expect(report.members[0]).toMatchObject({ nodeId: 'n2', isAlive: true, groups: [0] });
  if (rejection === undefined) expect(report.refusal).toBeUndefined();
  else expect(report.refusal).toContain(rejection);
  server.forceShutdown();
});

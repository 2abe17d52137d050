/** The clusters that serve unary calls: Cashe, another checkout of it, or etcd. */
import { Reads } from '@cashe/proto';
import { changeSettings } from '../cluster/cluster-calls.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { clientCredentialsOf, tlsFilesOf } from '../common/certificates.js';
import { serverOf } from '../common/checkout.js';
import type { HasPid } from '../common/thread-time.js';
import { RivalServer } from '../compare/rival-server.js';

export interface Contender {
  readonly name: string;
  readonly servers: ClusterProcess | RivalServer;
  readonly processes: readonly HasPid[];
  /** Undefined without TLS. */
  readonly certsDir: string | undefined;
  readonly paths: Readonly<Record<'set' | 'get', string>>;
  /** Gets ready for a run, and returns the addresses of all nodes, the leader's first. */
  prepare(hasLeaseReads: boolean): Promise<readonly string[]>;
  stop(): Promise<void>;
}

const SETTINGS_TIMEOUT_MS = 30_000;

export async function startCashe(
  checkout: string | undefined,
  dataDir: string,
  certsDir?: string,
): Promise<Contender> {
  const credentials = clientCredentialsOf(certsDir, 'admin');
  // h2load cannot present a certificate. The nodes still present theirs to each other.
  const grants = ['read', 'write'].map((verb) => ({ verb, prefix: '' }));
  const tls = certsDir && {
    tls: { ...tlsFilesOf(certsDir, '<id>'), client_auth: 'request' },
    access: { roles: [{ name: 'all', grants }], bindings: [{ principal: '*', role: 'all' }] },
  };
  const cluster = await ClusterProcess.start({
    ...(await serverOf(checkout)),
    credentials,
    parentDir: dataDir,
    config: { ...tls, cache: { max_bytes: '1GiB' } },
  });
  let current: Reads | undefined;
  return {
    name: checkout === undefined ? 'Cashe' : 'Baseline',
    servers: cluster,
    processes: cluster.nodes,
    certsDir,
    paths: { set: '/cashe.v1.KV/Set', get: '/cashe.v1.KV/Get' },
    prepare: async (hasLeaseReads) => {
      const { clientAddress } = await cluster.leader();
      const reads = hasLeaseReads ? Reads.LEASE : Reads.QUORUM;
      if (reads !== current) {
        await changeSettings(clientAddress, { reads }, SETTINGS_TIMEOUT_MS, credentials);
        current = reads;
      }
      return [clientAddress, ...cluster.endpoints.filter((one) => one !== clientAddress)];
    },
    stop: () => cluster.stop('kill'),
  };
}

export async function startEtcd(dataDir: string, certsDir?: string): Promise<Contender> {
  const etcd = await RivalServer.start('etcd', dataDir, undefined, certsDir);
  return {
    name: 'etcd',
    servers: etcd,
    processes: etcd.processes,
    certsDir,
    paths: { set: '/etcdserverpb.KV/Put', get: '/etcdserverpb.KV/Range' },
    prepare: () => etcd.compactEtcd(),
    stop: () => etcd.stop(),
  };
}

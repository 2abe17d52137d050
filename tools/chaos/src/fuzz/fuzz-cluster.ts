/** Starts three real nodes with all ports enabled and lists those ports as fuzz targets. */
import type { Buffer } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import { peerSeeds } from './peer-seeds.js';
import { metricsSeeds, restSeeds } from './rest-seeds.js';
import { clientSeeds } from './seeds.js';
import type { Target } from './targets.js';

/** Certificate files for the nodes, and credentials for the fuzzer. */
export interface FuzzTls {
  readonly caFile: string;
  /** The certificate and key files of the node with this id. */
  readonly filesOf: (id: string) => { readonly cert: string; readonly key: string };
  /** Client certificate (PEM), accepted by the client, REST and metrics ports. */
  readonly client: KeyPair;
  /** Node certificate (PEM), accepted by the peer port. */
  readonly node: KeyPair;
}

interface KeyPair {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
}

/**
 * Loads `ca.crt`, `client.{crt,key}` and one pair per node (`n0.{crt,key}`, ...) from a directory.
 */
export function tlsFrom(dir: string): FuzzTls {
  const ca = readFileSync(join(dir, 'ca.crt'));
  const filesOf = (name: string) => ({
    cert: join(dir, `${name}.crt`),
    key: join(dir, `${name}.key`),
  });
  const pairOf = (name: string): KeyPair => {
    const { cert, key } = filesOf(name);
    return { ca, cert: readFileSync(cert), key: readFileSync(key) };
  };
  const caFile = join(dir, 'ca.crt');
  return { caFile, filesOf, client: pairOf('client'), node: pairOf('n0') };
}

/**
 * Use two shards, so that group 0 holds only metadata and cannot be split. Otherwise a mutated
 * split request, whose group defaults to 0, could succeed.
 */
const groups = ['--groups=2'];

interface ExtraPorts {
  readonly rest: string;
  readonly metrics: string;
  readonly redis: string;
}

const statusMs = 60_000;

export class FuzzCluster {
  readonly processes: ClusterProcess;
  readonly #places: readonly ExtraPorts[];
  readonly #tls: FuzzTls | undefined;

  private constructor(
    processes: ClusterProcess,
    places: readonly ExtraPorts[],
    tls: FuzzTls | undefined,
  ) {
    this.processes = processes;
    this.#places = places;
    this.#tls = tls;
  }

  /** Writes node data and logs to `dir`. Stops all processes if startup fails. */
  static async start(dir: string, tls: FuzzTls | undefined): Promise<FuzzCluster> {
    let places: readonly ExtraPorts[] = [];
    const processes = await ClusterProcess.start({
      dir,
      execArgs: () => ['--expose-gc'],
      ...(tls === undefined ? {} : { credentials: credentialsOf(tls.client) }),
      routes: {
        portCount: (initialNodes) => 3 * initialNodes,
        plan: (nodes, ports) => {
          places = nodes.map((_, index) => ({
            rest: `127.0.0.1:${ports[3 * index]}`,
            metrics: `127.0.0.1:${ports[3 * index + 1]}`,
            redis: `127.0.0.1:${ports[3 * index + 2]}`,
          }));
          const routes = nodes.map(({ id, client }, index) => ({
            client,
            args: [...groups, ...portArgs(places[index] as ExtraPorts), ...tlsArgs(tls, id)],
          }));
          return Promise.resolve(routes);
        },
      },
    });
    return new FuzzCluster(processes, places, tls);
  }

  /** Every port of every node. Changing the order changes the inputs that a seed generates. */
  async targets(): Promise<readonly Target[]> {
    // Retried, because a busy machine can exceed the timeout of a single status request.
    const { clusterId } = await waitUntil('a status', statusMs, () => this.processes.status(0));
    return this.processes.nodes.flatMap(({ id, clientAddress, raftAddress }, index) => {
      const facts = { clusterId, nodeId: id };
      const { rest, metrics, redis } = this.#places[index] as ExtraPorts;
      const tls = this.#tls?.client;
      const peerTls = this.#tls?.node;
      const seeds = { kind: 'grpc', seeds: clientSeeds(facts) } as const;
      const forPeers = { kind: 'grpc', seeds: peerSeeds(facts) } as const;
      const forRest = { kind: 'http', seeds: restSeeds } as const;
      const forMetrics = { kind: 'http', seeds: metricsSeeds } as const;
      return [
        { name: `client port of ${id}`, address: clientAddress, tls, speaks: seeds },
        { name: `peer port of ${id}`, address: raftAddress, tls: peerTls, speaks: forPeers },
        { name: `REST port of ${id}`, address: rest, tls, speaks: forRest },
        { name: `metrics port of ${id}`, address: metrics, tls, speaks: forMetrics },
        { name: `Redis port of ${id}`, address: redis, tls, speaks: { kind: 'resp' } as const },
      ];
    });
  }
}

function portArgs({ rest, metrics, redis }: ExtraPorts): readonly string[] {
  return [`--restaddr=${rest}`, `--metricsaddr=${metrics}`, `--redisaddr=${redis}`, '--compat'];
}

function tlsArgs(tls: FuzzTls | undefined, id: string): readonly string[] {
  if (tls === undefined) return [];
  const { cert, key } = tls.filesOf(id);
  return [`--tls-ca=${tls.caFile}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
}

function credentialsOf({ ca, cert, key }: KeyPair): ChannelCredentials {
  return credentials.createSsl(ca, key, cert);
}

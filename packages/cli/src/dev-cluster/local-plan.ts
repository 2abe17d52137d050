/** What `cashe dev` runs: ids, ports, directories and command lines of its nodes. Pure. */
import { join } from 'node:path';
import type { Founder } from '@cashe/server/config';

export interface LocalOptions {
  readonly basePort: number;
  /** Founders; data that is there already keeps its members. */
  readonly nodes: number;
  readonly groups: number;
  readonly dataDir: string;
  readonly logLevel: string;
  /** What the nodes log is printed, and in no file. */
  readonly verbose: boolean;
}

export interface LocalNode {
  readonly id: string;
  readonly clientPort: number;
  readonly raftPort: number;
  /** Arguments of the `cashe` command. */
  readonly args: readonly string[];
}

export interface LocalPlan {
  readonly nodes: readonly LocalNode[];
  readonly foundersFile: string;
  readonly foundersJson: string;
}

const raftPortOffset = 1000;
/** More than one machine is good for, and fewer than the ports between clients and peers. */
export const nodesMax = 9;
/** So that the last peer port is a port. */
export const basePortMax: number = 65535 - raftPortOffset - (nodesMax - 1);

export function localPlan(options: LocalOptions): LocalPlan {
  const foundersFile = join(options.dataDir, 'cluster.json');
  const founders = Array.from({ length: options.nodes }, (_, index): Founder => {
    const port = options.basePort + index;
    return {
      id: `raft${index}`,
      client: `127.0.0.1:${port}`,
      raft: `127.0.0.1:${port + raftPortOffset}`,
    };
  });
  const nodes = founders.map((founder, index): LocalNode => {
    const clientPort = options.basePort + index;
    const raftPort = clientPort + raftPortOffset;
    // Data founded on other ports has the old addresses; routes let the nodes meet on these.
    const routes = founders
      .filter((other) => other.id !== founder.id)
      .map((other) => `--peer-route=${other.id}=${other.raft}`);
    const args = [
      'serve',
      `--config=${foundersFile}`,
      `--id=${founder.id}`,
      `--listenaddr=:${clientPort}`,
      `--raftaddr=:${raftPort}`,
      `--data-dir=${join(options.dataDir, founder.id)}`,
      `--log-level=${options.logLevel}`,
      '--log-format=pretty',
      ...(options.verbose ? [] : [`--log-file=${logFile(options, founder.id)}`]),
      ...routes,
    ];
    return { id: founder.id, clientPort, raftPort, args };
  });
  const cluster = { genesis: founders, groups: options.groups, auto_split: 'on' };
  const foundersJson = `${JSON.stringify({ cluster }, null, 2)}\n`;
  return { nodes, foundersFile, foundersJson };
}

const logFile = ({ dataDir }: LocalOptions, id: string): string => join(dataDir, `${id}.log`);

export const clientAddress = (node: LocalNode): string => `localhost:${node.clientPort}`;

/** What a newcomer sees first. */
export function greeting(options: LocalOptions): string {
  const logs = options.verbose ? '' : `; they log into ${logFile(options, 'raft*')}`;
  return `starting ${options.nodes} nodes${logs}`;
}

/** What a newcomer sees once the cluster serves. */
export function welcome(
  running: readonly LocalNode[],
  leaderId: string,
  options: LocalOptions,
  sdkName = '@cashe/client',
): string {
  const port = running[0]?.clientPort ?? options.basePort;
  const endpoint = `localhost:${port}`;
  const at = port === 3000 ? '' : ` --endpoint=${endpoint}`;
  const nodes = running.map((node) => {
    const leads = node.id === leaderId ? '   leads' : '';
    const clients = `clients ${clientAddress(node)}`;
    return `  ${node.id}   ${clients}   peers localhost:${node.raftPort}${leads}`;
  });
  return `
Cashe serves: ${running.length} nodes, data in ${options.dataDir}
${nodes.join('\n')}

Try it from another terminal:
  npx cashe set greeting hello${at}
  npx cashe get greeting${at}
  npx cashe status${at}

From a program:
  import { connect } from '${sdkName}';
  const cashe = await connect({ endpoints: ['${endpoint}'] });
  await cashe.set('greeting', 'hello', { ttlMs: 60_000 });

From any gRPC client (the server has reflection):
  grpcurl -plaintext -d '{"key":"greeting"}' ${endpoint} cashe.v1.KV/Get

Ctrl-C stops it; the data stays.
`;
}

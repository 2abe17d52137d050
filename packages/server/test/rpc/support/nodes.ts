/** Real transports on loopback ports, each with a fake host that records its callbacks. */

import { FORMAT_VERSION } from '@cashe/codec';
import {
  type ForwardedCall,
  type ForwardedResponse,
  type ForwardingNode,
  type Logger,
  type PeerIdentity,
  type PeerIntroduction,
  type PeerMessage,
  type ReplicaAddress,
  type Scheduler,
  type SnapshotSink,
  takeDecoded,
} from '@cashe/host';
import type {
  AppendEntriesRequest,
  HeartbeatRequest,
  InstallSnapshotRequest,
  ReplicaId,
} from '@cashe/raft';
import {
  defaultTransportLimits,
  type PeerHandler,
  type PeerMaterial,
  PeerTransport,
  type TransportLimits,
} from '../../../src/rpc/index.js';
import { settingEntry } from '../../support/entries.js';
import { until } from '../../support/until.js';

export { until };

export const realScheduler: Scheduler = {
  defer: (run) => {
    setImmediate(run);
  },
  every: (ms, run) => {
    const timer = setInterval(run, ms);
    return { cancel: () => clearInterval(timer) };
  },
  after: (ms, run) => {
    const timer = setTimeout(run, ms);
    return { cancel: () => clearTimeout(timer) };
  },
};

export class MemoryLogger implements Logger {
  readonly lines: string[] = [];

  error(message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#add('error', message, fields);
  }
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#add('warn', message, fields);
  }
  info(message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#add('info', message, fields);
  }
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#add('debug', message, fields);
  }

  #add(level: string, message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.lines.push(`${level} ${message} ${JSON.stringify(fields ?? {})}`);
  }
}

/** Records every callback. It responds only if the test configures a response. */
export class RecordingHandler implements PeerHandler {
  readonly messages: { readonly group: number; readonly message: PeerMessage }[] = [];
  readonly unreachable: ReplicaId[] = [];
  readonly refused: ReplicaId[] = [];
  readonly connected: string[] = [];
  readonly hellos: PeerIntroduction[] = [];
  readonly foreignClusters: string[] = [];
  readonly forwarded: {
    readonly call: ForwardedCall;
    readonly from: ForwardingNode;
    readonly response: (response: ForwardedResponse) => void;
  }[] = [];
  takeSnapshot: (group: number, message: InstallSnapshotRequest) => SnapshotSink | undefined = () =>
    undefined;

  onMessage(group: number, message: PeerMessage): void {
    if (message.kind === 'appendEntriesRequest') message.entries.forEach(takeDecoded);
    this.messages.push({ group, message });
  }
  onUnreachable({ replicaId }: ReplicaAddress): void {
    this.unreachable.push(replicaId);
  }
  onRefused({ replicaId }: ReplicaAddress): void {
    this.refused.push(replicaId);
  }
  onConnected({ nodeId }: PeerIdentity): void {
    this.connected.push(nodeId);
  }
  onSnapshot(group: number, message: InstallSnapshotRequest): SnapshotSink | undefined {
    return this.takeSnapshot(group, message);
  }
  onForwarded(
    call: ForwardedCall,
    from: ForwardingNode,
    response: (response: ForwardedResponse) => void,
  ): void {
    this.forwarded.push({ call, from, response });
  }
  onPeerHello(peer: PeerIntroduction): void {
    this.hellos.push(peer);
  }
  onForeignCluster(clusterId: string): void {
    this.foreignClusters.push(clusterId);
  }

  kinds(): string[] {
    return this.messages.map(({ message }) => message.kind);
  }
}

export interface NodeOptions {
  readonly scheduler?: Scheduler;
  /** The groups in which the node has a replica. The default is group 0. */
  readonly groups?: readonly number[];
  readonly clusterId?: string;
  readonly nodeUid?: string;
  readonly port?: number;
  readonly limits?: Partial<TransportLimits>;
  readonly attach?: boolean;
  readonly isPaused?: (nodeId: string) => boolean;
  readonly peerRoutes?: ReadonlyMap<string, string>;
  /** Returns the TLS material for a node id. */
  readonly tls?: (nodeId: string) => PeerMaterial;
}

export interface TestNode {
  readonly transport: PeerTransport;
  readonly handler: RecordingHandler;
  readonly logger: MemoryLogger;
  readonly identity: PeerIdentity;
  readonly port: number;
}

/** The nodes of one test, which are closed together. */
export class TestNodes {
  readonly #nodes: TestNode[] = [];

  /** Starts a node named `n<replicaId>` on 127.0.0.1, by default on a free port. */
  async start(replicaId: ReplicaId, options: NodeOptions = {}): Promise<TestNode> {
    const nodeId = `n${replicaId}`;
    const nodeUid = options.nodeUid ?? `uid-${replicaId}`;
    const logger = new MemoryLogger();
    const handler = new RecordingHandler();
    const identity = { nodeId, nodeUid, clientAddress: 'client:1', raftAddress: 'raft:1' };
    const transport = new PeerTransport({
      identity: { ...identity, formatVersionMax: FORMAT_VERSION, roomBytes: 0, zone: '' },
      scheduler: options.scheduler ?? realScheduler,
      logger,
      tls: options.tls?.(nodeId),
      limits: { ...defaultTransportLimits, ...options.limits },
      peerRoutes: options.peerRoutes ?? new Map(),
      isPaused: options.isPaused,
      random: () => 0,
    });
    const port = await transport.bind([{ host: '127.0.0.1', port: options.port ?? 0 }]);
    if (options.attach !== false) {
      transport.attach({ clusterId: options.clusterId ?? 'c1', settingsHash: 7, handler });
    }
    const replicas = (options.groups ?? [0]).map((group) => ({ group, replicaId }));
    const peer = { nodeId, nodeUid, raftAddress: `127.0.0.1:${port}`, replicas };
    const node = { transport, handler, logger, identity: peer, port };
    this.#nodes.push(node);
    return node;
  }

  /** Starts nodes 1 to `count` and waits until they are all connected to each other. */
  async startConnected(count: number, options: NodeOptions = {}): Promise<TestNode[]> {
    const nodes: TestNode[] = [];
    for (let id = 1; id <= count; id++) nodes.push(await this.start(id, options));
    for (const node of nodes) node.transport.setPeers(othersOf(node, nodes));
    await until(
      () => nodes.every((node) => new Set(node.handler.connected).size === count - 1),
      'all nodes to connect',
    );
    return nodes;
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.transport.stop(0)));
    this.#nodes.length = 0;
  }
}

export function othersOf(node: TestNode, nodes: readonly TestNode[]): PeerIdentity[] {
  return nodes.filter((other) => other !== node).map((other) => other.identity);
}

export function heartbeat(from: ReplicaId, to: ReplicaId, readRound: number): HeartbeatRequest {
  const common = { from, to, term: 3, leaderCommit: 5, commitIndex: 6, clusterTime: 11 };
  return { kind: 'heartbeatRequest', ...common, readRound };
}

/** Builds an AppendEntries request with one entry, which sets a key to a value of `bytes` bytes. */
export function append(
  from: ReplicaId,
  to: ReplicaId,
  prevLogIndex: number,
  bytes: number,
): AppendEntriesRequest {
  const data = settingEntry(bytes);
  return {
    kind: 'appendEntriesRequest',
    from,
    to,
    term: 3,
    prevLogIndex,
    prevLogTerm: 2,
    leaderCommit: 1,
    clusterTime: 9,
    entries: [{ term: 3, index: prevLogIndex + 1, kind: 'normal', data }],
  };
}

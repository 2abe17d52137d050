import { Consistency, type GroupLeader, type ServerHello } from '@cashe/codec';
import { ReadBatchCalls } from '../batching/batch.js';
import type { LinkFailure, Topology } from '../ports.js';
import type { LeaderTable } from '../routing/leader-table.js';
import type { KnownHistory } from './known-history.js';
import type { Mismatches } from './mismatches.js';
import { NodeLink, type NodeLinkContext } from './node-link.js';
import { ReadConfirmer } from './read-confirmer.js';
import { ReadReplicas } from './read-replicas.js';
import { SilenceLimit } from './silence-limit.js';
import { isRedundant, SpareLinks } from './spare-links.js';
import type { TermRound } from './term-round.js';

/** Events that the links report to the core. */
interface NodeLinksEvents {
  onReady(node: NodeLink, hello: ServerHello): void;
  onDown(node: NodeLink, failure: LinkFailure): void;
  onTopology(topology: Topology): void;
}

type LinkBase = Pick<
  NodeLinkContext,
  'ports' | 'options' | 'reentrancyGuard' | 'onRoom' | 'onServed' | 'onPause'
> & {
  readonly mismatches: Mismatches;
  readonly history: KnownHistory;
  onPush(push: GroupLeader): void;
};

/**
 * The connections to the nodes, with one active connection per node. Discovered nodes are added
 * only up to `linksMax`. An address has several links only while some are stuck: see `SpareLinks`.
 */
export class NodeLinks {
  readonly confirmer: ReadConfirmer;
  /** Oldest first. The array is replaced rather than changed, so loops may add and remove links. */
  #all: readonly NodeLink[] = [];
  readonly #spares: SpareLinks;
  /** The ready connections, in the order in which they became ready. */
  #ready: NodeLink[] = [];
  readonly #leaders: LeaderTable;
  readonly #events: NodeLinksEvents;
  readonly #context: NodeLinkContext;
  readonly #linksMax: number;
  readonly #history: KnownHistory;
  readonly #mismatches: Mismatches;
  #topologyIndex = 0;
  #topologySource: NodeLink | undefined;
  #isStopped = false;
  /**
   * Index of the node that forwards requests when the leader is not connected. It is incremented
   * when that node cannot serve.
   */
  #forwarder = 0;
  #staleReader: number;
  readonly #readReplicas: ReadReplicas;

  constructor(base: LinkBase, leaders: LeaderTable, events: NodeLinksEvents) {
    this.#leaders = leaders;
    this.#events = events;
    this.#spares = new SpareLinks(base.options);
    this.#linksMax = base.options.linksMax;
    // Start at a random node, so that clients spread their stale reads.
    this.#staleReader = Math.floor(base.ports.random.fraction() * this.#linksMax);
    const { readFrom = 'leader' } = base.options;
    this.#readReplicas = new ReadReplicas(readFrom, base.ports.clock, this.#staleReader);
    const { ports, reentrancyGuard } = base;
    this.confirmer = new ReadConfirmer({ ports, reentrancyGuard, ready: () => this.#ready });
    this.#history = base.history;
    this.#mismatches = base.mismatches;
    this.#context = {
      ports: base.ports,
      options: base.options,
      reentrancyGuard: base.reentrancyGuard,
      silenceLimit: new SilenceLimit(base.options),
      clusterId: () => this.clusterId,
      onHello: (node, hello) => this.#onHello(node, hello),
      onReady: (node) => this.#onReady(node),
      onDown: (node, failure) => this.#onDown(node, failure),
      onPush: (response) => {
        if (response.kind === 'leader') base.onPush(response);
      },
      onTerms: (node, response) => this.confirmer.onResponse(node, response),
      onUnable: (node, { batch }) => {
        const isStale = batch instanceof ReadBatchCalls && batch.consistency === Consistency.STALE;
        if (isStale && node === this.routeStale()) this.#staleReader += 1;
        if (!isStale && node === this.#any(this.#forwarder)) this.#forwarder += 1;
        if (!isStale && batch instanceof ReadBatchCalls) this.#readReplicas.avoid(node);
      },
      onTopology: (topology) => this.#onTopology(topology),
      onRoom: base.onRoom,
      onServed: base.onServed,
      onPause: base.onPause,
    };
  }

  get all(): readonly NodeLink[] {
    return this.#all;
  }

  /** One link for each address, preferring a healthy link. */
  get byAddress(): readonly NodeLink[] {
    const links = new Map<string, NodeLink>();
    for (const node of this.#all) {
      if (node.isHealthy || !links.has(node.address)) links.set(node.address, node);
    }
    return [...links.values()];
  }

  get ready(): readonly NodeLink[] {
    return this.#ready;
  }

  get clusterId(): string {
    return this.#history.clusterId;
  }

  /** The authentication failure, if every reachable node rejects this client's credentials. */
  rejection(): LinkFailure | undefined {
    if (this.#ready.length > 0) return undefined;
    let rejection: LinkFailure | undefined;
    for (const node of this.byAddress) {
      if (node.failure === undefined) return undefined;
      if (node.isRejected) rejection = node.failure;
      else if (node.failure.code === 'UNAUTHENTICATED') return undefined;
    }
    return rejection;
  }

  /** Whether every address has failed, and a configured address leads to another cluster. */
  get isClusterReplaced(): boolean {
    const links = this.byAddress;
    return (
      this.#ready.length === 0 &&
      links.every(({ failure }) => failure !== undefined) &&
      links.some(
        ({ failure, isSeed }) =>
          isSeed && failure?.code === 'CLUSTER_MISMATCH' && !failure.hasMissedRecovery,
      )
    );
  }

  start(endpoints: readonly string[]): void {
    for (const address of endpoints) this.#add(address, true);
  }

  stop(): void {
    this.#isStopped = true;
    const links = this.all;
    this.#ready = [];
    for (const node of links) node.stop();
  }

  /**
   * Returns the connection to the group's leader if it is healthy. Otherwise returns any connected
   * node, which forwards requests to the leader.
   */
  route(group: number): NodeLink | undefined {
    const leader = this.#leaders.leaderOf(group);
    if (leader !== undefined) {
      for (const node of this.#ready) {
        if (node.hello?.nodeId === leader.nodeId && node.isHealthy) return node;
      }
    }
    return this.#any(this.#forwarder);
  }

  routeRead(group: number): NodeLink | undefined {
    return this.#readReplicas.pick(group, this.#ready);
  }

  /**
   * Returns the round in which followers confirm a read batch, or undefined if the node confirms
   * it.
   */
  joinRound(group: number, node: NodeLink): TermRound | undefined {
    const leads = node.hello?.nodeId === this.#leaders.leaderOf(group)?.nodeId;
    return leads ? this.confirmer.join(group, node) : undefined;
  }

  /** Returns the node for stale reads, which stays the same as long as it serves them. */
  routeStale(): NodeLink | undefined {
    return this.#any(this.#staleReader);
  }

  /**
   * Picks the ready connection at this index (modulo their count), skipping unresponsive ones if
   * possible.
   */
  #any(number: number): NodeLink | undefined {
    const { length } = this.#ready;
    for (let step = 0; step < length; step++) {
      const node = this.#ready[(number + step) % length];
      if (node?.isHealthy) return node;
    }
    return this.#ready[0];
  }

  /** Connects to the leader if it is at a new address. */
  learnLeader(leader: GroupLeader): void {
    const isConnected = this.#ready.some((node) => node.hello?.nodeId === leader.nodeId);
    if (!isConnected) this.#add(leader.clientAddress, false);
  }

  /** Returns whether further sweeps are needed to close spare links, even if no call waits. */
  sweep(nowMs: number, hasCalls: boolean): boolean {
    for (const node of this.#all) {
      node.sweep(nowMs, () => this.#ready.some((other) => other !== node && other.isHealthy));
    }
    for (const node of hasCalls ? this.#spares.due(this.#all, nowMs) : []) {
      if (node.kind === 'idle') node.connect();
      else this.#dial(node.address, node.isSeed);
    }
    for (const node of this.#ready.toReversed()) {
      if (!isRedundant(node, this.#ready, nowMs)) continue;
      this.#withdraw(node);
      this.#dropIfSpare(node);
      node.stop();
    }
    return this.byAddress.length < this.#all.length;
  }

  #add(address: string, isSeed: boolean): void {
    if (address === '' || this.#all.some((node) => node.address === address)) return;
    if (isSeed || this.byAddress.length < this.#linksMax) this.#dial(address, isSeed);
  }

  #dial(address: string, isSeed: boolean): void {
    if (this.#isStopped) return;
    const node = new NodeLink(address, isSeed, this.#context);
    this.#all = [...this.#all, node];
    node.connect();
  }

  /** Removes a link that has ended, unless it is the last one of its address. */
  #dropIfSpare(node: NodeLink): boolean {
    const others = this.#all.filter((other) => other !== node);
    const isSpare = others.some(({ address }) => address === node.address);
    if (isSpare) this.#all = others;
    return isSpare;
  }

  /** Stops routing through the link. */
  #withdraw(node: NodeLink): void {
    this.#ready = this.#ready.filter((other) => other !== node);
    if (this.#topologySource === node) this.#watchTopology(this.#ready[0]);
  }

  /** Accepts a node only if it belongs to the expected cluster and is not connected already. */
  #onHello(node: NodeLink, hello: ServerHello): LinkFailure | 'standBy' | undefined {
    const mismatch = this.#mismatchOf(node, hello);
    if (mismatch !== undefined) return mismatch;
    this.#history.adopt(hello);
    this.#mismatches.resolve(node.address);
    // If two connections to a node are silent, the node is slow, and a third would only add load.
    const twins = this.#ready.filter(
      (other) => other.nodeUid === hello.nodeUid && other.hello?.recoveries === hello.recoveries,
    );
    if (twins.length < 2 && !twins[0]?.isHealthy) return undefined;
    this.#dropIfSpare(node);
    return 'standBy';
  }

  #mismatchOf({ address }: NodeLink, hello: ServerHello): LinkFailure | undefined {
    const difference = this.#history.difference(hello);
    if (difference === undefined) return undefined;
    const hasMissedRecovery = this.#history.missedRecovery(hello) !== undefined;
    return { code: 'CLUSTER_MISMATCH', message: `${address} ${difference}`, hasMissedRecovery };
  }

  #onReady(node: NodeLink): void {
    const { hello } = node;
    if (hello === undefined) return;
    this.#ready.push(node);
    // If this node has revealed a recovery, disconnect from the nodes that have missed it.
    for (const other of this.#ready) {
      const outdated = other.hello && this.#mismatchOf(other, other.hello);
      if (outdated !== undefined) other.reject(outdated);
    }
    // Prefer the spare link: it has just responded, whereas idle links may be dead unnoticed.
    if (this.#ready.some((other) => other !== node && other.address === node.address)) {
      this.#forwarder = this.#ready.length - 1;
      this.#staleReader = this.#forwarder;
    }
    if (this.#topologySource === undefined) this.#watchTopology(node);
    this.#events.onReady(node, hello);
  }

  #onDown(node: NodeLink, failure: LinkFailure): void {
    if (failure.code === 'CLUSTER_MISMATCH') {
      const message = failure.message.replace(/^CLUSTER_MISMATCH: /, '');
      this.#mismatches.add(node.address, message);
      if (node.isSeed) this.#context.ports.onMismatch?.(node.address, message);
    }
    const wasReady = this.#ready.includes(node);
    this.#withdraw(node);
    if (this.#dropIfSpare(node)) node.stop();
    for (const other of this.#all) {
      if (other.address === node.address && other.kind === 'connecting') other.failure = failure;
    }
    if (wasReady) this.#wakeStandBys(node.nodeUid);
    if (this.#ready.some(({ address }) => address === node.address)) this.#context.onRoom();
    else this.#events.onDown(node, failure);
  }

  #watchTopology(node: NodeLink | undefined): void {
    this.#topologySource = node;
    node?.watchTopology();
  }

  /** After a node's active connection is lost, reconnects through its other known addresses. */
  #wakeStandBys(nodeUid: string): void {
    if (this.#isStopped) return;
    for (const node of this.all) {
      if (node.kind === 'idle' && node.nodeUid === nodeUid) node.connect();
    }
  }

  #onTopology(topology: Topology): void {
    if (topology.clusterId !== this.clusterId || topology.members.length === 0) return;
    // After a switch to another node, its topology may be older than the one already seen.
    if (topology.appliedIndex < this.#topologyIndex) return;
    this.#topologyIndex = topology.appliedIndex;
    const addresses = new Set(topology.members.map(({ clientAddress }) => clientAddress));
    const uids = new Set(topology.members.map(({ nodeUid }) => nodeUid));
    for (const node of this.all) {
      if (!node.isSeed && !addresses.has(node.address) && !uids.has(node.nodeUid)) {
        this.#forget(node);
      }
    }
    for (const { nodeUid, clientAddress } of topology.members) {
      const isConnected = this.#ready.some((node) => node.nodeUid === nodeUid);
      if (!isConnected) this.#add(clientAddress, false);
    }
    this.#readReplicas.onTopology(topology);
    this.#events.onTopology(topology);
  }

  #forget(node: NodeLink): void {
    this.#all = this.#all.filter((other) => other !== node);
    this.#withdraw(node);
    node.stop();
    // Reconnect to configured endpoints that were left unused as duplicate addresses of the removed
    // node. They may lead to another node now.
    this.#wakeStandBys(node.nodeUid);
  }
}

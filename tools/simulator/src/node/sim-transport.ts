/** The simulated peer transport: Raft messages, snapshot transfers and forwarded requests. */
import type {
  ForwardedResponse,
  PeerIdentity,
  PeerMessage,
  ReplicaAddress,
  SnapshotSink,
  SnapshotSource,
  Transport,
} from '@cashe/host';
import { ReplicaMap } from '@cashe/host';
import { classOf } from '../environment/message-class.js';
import { isFetch } from '../nemesis/span-fault.js';
import type { FetchEvent, TrapEvent } from '../nemesis/traps.js';
import type { World } from '../run/world.js';
import { replicaIdIn } from './members.js';
import type { SimulatedNode } from './simulated-node.js';

type ForwardedCall = Parameters<Transport['forward']>[1];
type InstallSnapshotRequest = Parameters<Transport['sendSnapshot']>[1];

const FORWARD_LOST_MS = 2_000;
/**
 * Extra wait before a forwarded read counts as lost, if the target is alive and has not responded
 * yet. A watch's long poll can take this long.
 */
const FORWARD_QUIET_MS = 4_000;
/** A snapshot transfer that makes no progress for this long is aborted, unless it is finishing. */
const TRANSFER_STALL_MS = 1_000;
const NOTICE_MS_MAX = 50;
/** These mirror the server's `rpc/options.ts` and `rpc/forward-connection.ts`. */
const REAL_STALL_MS = 10_000;
const REAL_GRACE_MS = 1_000;
const REAL_REMAINING_MS = 5_000;

function realTimeoutMs(call: ForwardedCall): number {
  const timed = 'batch' in call ? call.batch : call;
  return ('remainingMs' in timed ? timed.remainingMs : REAL_REMAINING_MS) + REAL_GRACE_MS;
}

interface Sent {
  readonly group: number;
  readonly message: PeerMessage;
}

/** Messages that follow less work than this in their callback leave at once, which saves events. */
const LONG_WORK_MS_MIN = 50;

export class SimTransport implements Transport {
  readonly #node: SimulatedNode;
  readonly #clusterId: string;
  readonly #world: World;
  readonly #alive: () => boolean;
  readonly #peers = new ReplicaMap<PeerIdentity>();
  #queue: Sent[] = [];

  constructor(node: SimulatedNode, world: World, clusterId: string, alive: () => boolean) {
    this.#node = node;
    this.#clusterId = clusterId;
    this.#world = world;
    this.#alive = alive;
  }

  setPeers(peers: readonly PeerIdentity[]): void {
    this.#peers.clear();
    for (const peer of peers) {
      for (const replica of peer.replicas) this.#peers.set(replica, peer);
    }
  }

  isConnected(replica: ReplicaAddress): boolean {
    const peer = this.#peers.get(replica);
    const target = peer && this.#nodeAt(peer);
    if (target === undefined || !this.#isAdmittedBy(target, peer)) return false;
    return !this.#world.network.isCut(this.#node.nodeId, target.nodeId);
  }

  send(group: number, message: PeerMessage): void {
    this.#world.groups.watch(group).canon.sent(this.#node, message);
    this.#queue.push({ group, message });
  }

  flush(): void {
    const queue = this.#queue;
    this.#queue = [];
    for (const { group, message } of queue) {
      const to = { group, replicaId: message.to };
      const peer = this.#peers.get(to);
      const target = (peer && this.#nodeAt(peer)) ?? this.#requester(group, message);
      if (target === undefined) continue;
      const lost = (): void => this.#lost(target, to);
      const arrive = (): void => {
        if (this.#isAdmittedBy(target, peer)) {
          target.enter(() => this.#receive(group, message, target));
        } else {
          lost();
        }
      };
      this.#notice('sent', { group, message }, target);
      if (this.#world.network.muted.has(group)) continue;
      const kind = classOf(message);
      const { nodeId, workMs } = this.#node;
      const send = (): void => this.#world.network.send(nodeId, target.nodeId, arrive, lost, kind);
      // A message must not arrive before the time that its sender's clock already shows.
      if (workMs < LONG_WORK_MS_MIN) send();
      else this.#world.time.after(workMs, () => this.#alive() && send());
    }
  }

  #receive(group: number, message: PeerMessage, target: SimulatedNode): void {
    const requested = group === 0 ? this.#withRequestedId(message, target) : message;
    target.cluster?.host.receive(group, requested);
    this.#notice('delivered', { group, message }, target);
  }

  #notice(kind: TrapEvent['kind'], { group, message }: Sent, to: SimulatedNode): void {
    this.#world.traps.notice({ kind, group, message, from: this.#node, to });
  }

  sendSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void {
    const peer = this.#peers.get({ group, replicaId: message.to });
    const target = peer && this.#nodeAt(peer);
    const world = this.#world;
    world.time.after(world.network.latencyMs(), () => {
      const isCut = target === undefined || world.network.isCut(this.#node.nodeId, target.nodeId);
      const isThere = !isCut && this.#isAdmittedBy(target, peer);
      const host = isThere ? target.cluster?.host : undefined;
      const sink = host?.receiveSnapshot(group, message, source.sizeBytes);
      if (sink === undefined || target === undefined) {
        source.close();
        this.#node.enter(() => this.#alive() && done(false));
      } else {
        world.trace(() => `${this.#node.nodeId} sends ${target.nodeId} a snapshot`);
        const parts = { world, group, from: this.#node, to: target, message, source, sink, done };
        new Transfer(parts).next();
      }
    });
  }

  forward(
    to: ReplicaAddress,
    call: ForwardedCall,
    done: (response: ForwardedResponse | undefined) => void,
  ): void {
    const peer = this.#peers.get(to);
    const target = peer && this.#nodeAt(peer);
    const world = this.#world;
    const { nodeId } = this.#node;
    const signal = call.kind === 'admin' ? call.signal : undefined;
    let hasResponse = false;
    let leave = (): void => undefined;
    const settle = (response: ForwardedResponse | undefined): void => {
      this.#node.enter(() => {
        if (hasResponse || !this.#alive()) return;
        hasResponse = true;
        signal?.removeEventListener('abort', leave);
        done(response);
      });
    };
    if (target === undefined) {
      world.time.after(FORWARD_LOST_MS, () => settle(undefined));
      return;
    }
    const lost = (): void => undefined;
    const caller = new AbortController();
    const sent = call.kind === 'admin' ? { ...call, signal: caller.signal } : call;
    const notice = (step: FetchEvent['step']): void => {
      if (isFetch(call))
        world.fetchTraps.notice({ step, coordinator: this.#node, shardLeader: target });
    };
    notice('freeze');
    let stillThere = (): boolean => false;
    let hasReplied = false;
    const arrive = (): void => {
      target.enter(() => {
        stillThere = target.alive();
        if (target.clusterId !== this.#clusterId) return;
        target.calls?.forwarded(sent, this.#node, (response) => {
          if (!stillThere()) return;
          hasReplied = true;
          notice('fetch');
          const back = (): void => settle(response);
          world.network.send(target.nodeId, nodeId, back, lost, 'forwards');
        });
      });
    };
    const left = (): void => target.enter(() => stillThere() && caller.abort());
    leave = (): void => world.network.send(nodeId, target.nodeId, left, lost, 'forwards');
    signal?.addEventListener('abort', leave);
    // Models a broken connection, which both sides notice.
    const giveUp = (): void => {
      settle(undefined);
      left();
    };
    const { hasRealTimeouts } = world.swarm;
    const lostMs = hasRealTimeouts ? realTimeoutMs(call) : FORWARD_LOST_MS;
    world.time.after(lostMs, () => {
      if (hasRealTimeouts || call.kind !== 'read' || hasReplied || !stillThere()) giveUp();
      else world.time.after(FORWARD_QUIET_MS, giveUp);
    });
    // A stream delivers a request at most once, so ignore network duplicates.
    let hasArrived = false;
    const once = (): void => {
      if (!hasArrived) arrive();
      hasArrived = true;
    };
    world.network.send(nodeId, target.nodeId, once, lost, 'forwards');
  }

  close(): void {}

  #nodeAt({ raftAddress }: PeerIdentity): SimulatedNode | undefined {
    return this.#world.nodes.find((node) => node.raftAddress === raftAddress);
  }

  /**
   * Adjusts a `goneNotice`, which tells a replica that it was removed. If the sender has rejoined
   * under a new replica id, the notice names its old id as the sender, because the receiver knows
   * only the old id.
   */
  #withRequestedId(message: PeerMessage, target: SimulatedNode): PeerMessage {
    if (message.kind !== 'goneNotice') return message;
    const { raftAddress } = this.#node;
    const requested = target.cluster?.members().find((node) => node.raftAddress === raftAddress);
    return requested === undefined ? message : { ...message, from: requested.replicaId };
  }

  /**
   * Models the connection handshake, which checks the cluster id and the data directory's id but
   * not the replica id.
   */
  #isAdmittedBy(target: SimulatedNode, peer: PeerIdentity | undefined): boolean {
    if (peer !== undefined && peer.nodeUid !== target.nodeUid) return false;
    return target.isUp && target.clusterId === this.#clusterId;
  }

  /** Finds the node that a response is addressed to, even if it is not a known member. */
  #requester(group: number, { kind, to }: PeerMessage): SimulatedNode | undefined {
    if (kind !== 'goneNotice' && !kind.endsWith('Response')) return undefined;
    return this.#world.nodes.find((node) => replicaIdIn(node, group) === to);
  }

  #lost(target: SimulatedNode, replica: ReplicaAddress): void {
    const world = this.#world;
    const { random } = this.#node;
    const { lossReported, rejectedNoticed } = world.swarm;
    if (!random.chance(lossReported)) return;
    world.time.after(random.between(0, NOTICE_MS_MAX), () => {
      this.#node.enter(() => {
        if (!this.#alive()) return;
        const host = this.#node.cluster?.host;
        host?.unreachable(replica);
        const isGone = !target.isUp && !world.network.isCut(this.#node.nodeId, target.nodeId);
        if (isGone && rejectedNoticed) host?.connectionRefused(replica);
      });
    });
  }
}

interface TransferParts {
  readonly world: World;
  readonly group: number;
  readonly from: SimulatedNode;
  readonly to: SimulatedNode;
  readonly message: InstallSnapshotRequest;
  readonly source: SnapshotSource;
  readonly sink: SnapshotSink;
  readonly done: (delivered: boolean) => void;
}

/** A snapshot transfer, sent one chunk at a time. */
class Transfer {
  readonly #world: World;
  readonly #from: SimulatedNode;
  readonly #to: SimulatedNode;
  readonly #group: number;
  readonly #message: InstallSnapshotRequest;
  readonly #source: SnapshotSource;
  readonly #sink: SnapshotSink;
  readonly #fromAlive: () => boolean;
  readonly #toAlive: () => boolean;
  readonly #done: (delivered: boolean) => void;
  #isOver = false;
  #progress = 0;
  /** True while a write to the sink is pending. An abort must wait for it. */
  #isSinkBusy = false;
  /**
   * True once `finish` was called on the sink. That closes the sink whether or not it succeeds, so
   * it must not be aborted.
   */
  #isFinishing = false;

  constructor({ world, group, from, to, message, source, sink, done }: TransferParts) {
    this.#world = world;
    this.#group = group;
    this.#from = from;
    this.#to = to;
    this.#message = message;
    this.#source = source;
    this.#sink = sink;
    this.#fromAlive = from.alive();
    this.#toAlive = to.alive();
    this.#done = done;
    from.onceEnded(() => this.#end(false));
    to.onceEnded(() => this.#end(false));
    this.#watch();
  }

  next(): void {
    if (this.#isOver) return;
    this.#progress += 1;
    this.#source.read((error, chunk) => {
      if (error !== undefined) {
        this.#end(false);
        return;
      }
      const bytes = chunk?.slice();
      this.#world.time.after(
        this.#world.network.betweenMs(this.#from.nodeId, this.#to.nodeId),
        () => {
          this.#to.enter(() => this.#arrive(bytes));
        },
      );
    });
  }

  #arrive(chunk: Uint8Array | undefined): void {
    if (this.#isOver || !this.#toAlive()) return;
    if (this.#world.network.isCut(this.#from.nodeId, this.#to.nodeId)) return;
    const sent = { group: this.#group, message: this.#message };
    this.#world.traps.notice({ kind: 'delivered', ...sent, from: this.#from, to: this.#to });
    if (chunk === undefined) {
      this.#isFinishing = true;
      this.#sink.finish((error) => this.#end(error === undefined));
    } else {
      this.#isSinkBusy = true;
      this.#sink.write(chunk, (error) => {
        this.#isSinkBusy = false;
        if (this.#isOver) this.#sink.abort();
        else if (error !== undefined) this.#end(false);
        else this.#acknowledge();
      });
    }
  }

  #acknowledge(): void {
    this.#world.time.after(this.#world.network.latencyMs(), () => {
      this.#from.enter(() => this.next());
    });
  }

  #watch(): void {
    const seen = this.#progress;
    const stallMs = this.#world.swarm.hasRealTimeouts ? REAL_STALL_MS : TRANSFER_STALL_MS;
    this.#world.time.after(stallMs, () => {
      if (this.#isOver) return;
      if (seen === this.#progress && !this.#isFinishing) this.#end(false);
      else this.#watch();
    });
  }

  #end(delivered: boolean): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (!delivered) {
      this.#to.enter(() => {
        if (this.#toAlive() && !this.#isSinkBusy && !this.#isFinishing) this.#sink.abort();
      });
    }
    this.#from.enter(() => {
      if (!this.#fromAlive()) return;
      this.#source.close();
      this.#done(delivered);
    });
  }
}

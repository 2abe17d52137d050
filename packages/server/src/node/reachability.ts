/**
 * Keeps leadership away from a node to which its peers cannot open new connections, because they
 * could forward no requests to it. See docs/internals/consensus.md#unreachable-leaders.
 *
 * The node asks one peer to dial it. If that peer cannot connect, the node asks all connected
 * peers. The fault could lie with the peer, so it reports a failure only if it can connect to its
 * own port and is connected to a majority. If most reports are failures for several checks in a
 * row, the node gives up its leaderships, unless all nodes have the same fault.
 */
import type { Logger, PeerIdentity } from '@cashe/host';
import type { RaftCore } from '@cashe/raft';
import type { DialBackResult } from '../rpc/index.js';

/** After this many failed checks with no success between them, the node accepts no leadership. */
const DECLINE_CHECKS = 3;
/**
 * After this many, it gives up the leaderships that it has. By then each peer with the same fault
 * has declined too, so a fault of all nodes moves nothing.
 */
const TRANSFER_CHECKS = 5;
/** It accepts leaderships again after this many checks in a row that have not failed. */
const RECOVER_CHECKS = 10;

interface ReachabilityHost {
  readonly replicas: ReadonlyMap<number, ReachabilityReplica>;
  wake(): void;
}

interface ReachabilityReplica {
  readonly group: number;
  readonly leads: boolean;
  readonly raft: Pick<RaftCore, 'ablePeers' | 'declineLeadership' | 'transferLeadership'>;
}

interface ReachabilityPorts {
  readonly log: Logger;
  /** Undefined until the node belongs to a cluster. */
  host(): ReachabilityHost | undefined;
  connectedPeers(): readonly PeerIdentity[];
  dialBack(nodeUid: string): Promise<DialBackResult>;
}

interface Report {
  readonly peer: PeerIdentity;
  readonly result: DialBackResult;
}

export class Reachability {
  readonly #ports: ReachabilityPorts;
  /** The numbers of the latest check, and of the latest one with a result. */
  #started = 0;
  #finished = 0;
  /** Whether a peer connected in the latest check. If so, the next one asks only one peer. */
  #isConfirmed = true;
  #failedInARow = 0;
  #passedInARow = 0;
  #problem: string | undefined;

  constructor(ports: ReachabilityPorts) {
    this.#ports = ports;
  }

  /** What a peer has reported, for as long as this node declines leadership. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Call this at a fixed interval. Checks overlap while connections time out. */
  async check(): Promise<void> {
    const number = ++this.#started;
    const peers = this.#ports.connectedPeers();
    const asked = peers.filter((_, at) => !this.#isConfirmed || at === number % peers.length);
    this.#isConfirmed = false;
    const reports = await Promise.all(
      asked.map(async (peer) => ({ peer, result: await this.#ports.dialBack(peer.nodeUid) })),
    );
    if (number < this.#finished) return;
    this.#finished = number;
    this.#count(reports);
    this.#apply(reports);
  }

  #count(reports: readonly Report[]): void {
    const connected = reports.filter(({ result }) => result.kind === 'connected').length;
    const failures = reports.flatMap(({ peer, result }) =>
      result.kind === 'failed' ? `${peer.nodeId}: ${result.reason}` : [],
    );
    const hasFailed = failures.length > connected;
    if (hasFailed) this.#failedInARow += 1;
    else if (connected > 0) this.#failedInARow = 0;
    this.#passedInARow = hasFailed ? 0 : this.#passedInARow + 1;
    const { log } = this.#ports;
    if (this.#problem === undefined && this.#failedInARow >= DECLINE_CHECKS) {
      this.#problem = failures[0];
      log.warn('peers cannot open new connections to this node: it avoids leading', {
        reason: this.#problem,
      });
    } else if (this.#problem !== undefined && this.#passedInARow >= RECOVER_CHECKS) {
      this.#problem = undefined;
      this.#failedInARow = 0;
      log.info('this node accepts leaderships again');
    }
    this.#isConfirmed = !hasFailed && connected > 0 && this.#problem === undefined;
  }

  #apply(reports: readonly Report[]): void {
    const host = this.#ports.host();
    if (host === undefined) return;
    host.wake();
    for (const { raft } of host.replicas.values()) {
      raft.declineLeadership(this.#problem !== undefined);
    }
    if (this.#failedInARow < TRANSFER_CHECKS) return;
    const sound = reports.flatMap(({ peer, result }) =>
      result.kind === 'unknown' ? [] : peer.replicas,
    );
    for (const { group, leads, raft } of host.replicas.values()) {
      if (!leads) continue;
      const to = raft.ablePeers().find(({ learner, replicaId }) => {
        return !learner && sound.some((one) => one.group === group && one.replicaId === replicaId);
      });
      if (to === undefined || raft.transferLeadership(to.replicaId) !== 'started') continue;
      this.#ports.log.info('giving up a leadership', { group, to: to.replicaId });
    }
  }
}

/**
 * Finds peers again after their addresses have changed. A member that cannot reach a peer asks its
 * seeds (--leaderaddr, or the other initial members) for the addresses they know. When it
 * reconnects, its handshake tells the peer its own address. Once there is a leader, each node
 * updates its membership record.
 *
 * The addresses are only hints: every connection verifies the cluster id and the node's identity.
 */
import type { Logger, PeerIntroduction } from '@cashe/host';
import { type Pausing, pause } from './admission.js';
import type { Contact } from './member-client.js';

const INTERVAL_MS_MIN = 1_000;
const INTERVAL_MS_MAX = 10_000;

type Addressed = Omit<PeerIntroduction, 'roomBytes'>;

interface RediscoveryPorts {
  readonly clusterId: string;
  /** The client addresses of the nodes to ask: --leaderaddr, or else the other initial members. */
  readonly seeds: readonly string[];
  readonly log: Logger;
  readonly pausing: Pausing;
  /** Resolves with undefined if the seed does not respond. */
  send(address: string): Promise<Contact | undefined>;
  /** The members as recorded in the meta group's log. */
  records(): readonly Addressed[];
  /** The disconnected peers, with the addresses that are being dialed. */
  unreachable(): readonly Addressed[];
  introduce(peer: PeerIntroduction): void;
}

export class Rediscovery {
  readonly #ports: RediscoveryPorts;
  /** The cluster id of each seed that belongs to another cluster. */
  readonly #foreign = new Map<string, string>();

  constructor(ports: RediscoveryPorts) {
    this.#ports = ports;
  }

  /** Text for the node's status while a seed node belongs to another cluster, else undefined. */
  get waitingFor(): string | undefined {
    const [foreign] = this.#foreign;
    return foreign && `an operator: ${this.#mismatch(...foreign)}`;
  }

  /**
   * Runs until the node stops. Polls the seed nodes while a peer is unreachable, and also until a
   * seed has confirmed this node's cluster id. `isVerified` skips that confirmation, for a node
   * that has only just bootstrapped or joined.
   */
  async run(isVerified: boolean): Promise<void> {
    const { seeds, pausing } = this.#ports;
    let intervalMs = INTERVAL_MS_MIN;
    while (seeds.length > 0) {
      await pause(pausing, intervalMs, pausing.signal);
      if (pausing.signal.aborted) return;
      if (isVerified && this.#foreign.size === 0 && this.#ports.unreachable().length === 0) {
        intervalMs = INTERVAL_MS_MIN;
        continue;
      }
      const responded = await Promise.all(seeds.map((seed) => this.#send(seed)));
      isVerified ||= responded.includes(true);
      intervalMs = Math.min(intervalMs * 1.25, INTERVAL_MS_MAX);
    }
  }

  async #send(seed: string): Promise<boolean> {
    const { clusterId, log, pausing } = this.#ports;
    const contact = await this.#ports.send(seed);
    if (contact === undefined || contact.clusterId === '' || pausing.signal.aborted) {
      this.#foreign.delete(seed);
      return false;
    }
    if (contact.clusterId !== clusterId) {
      if (!this.#foreign.has(seed)) log.error(this.#mismatch(seed, contact.clusterId));
      this.#foreign.set(seed, contact.clusterId);
      return true;
    }
    this.#foreign.delete(seed);
    for (const { nodeId, nodeUid, raftAddress: dialled } of this.#ports.unreachable()) {
      const isSeed = contact.self.nodeUid === nodeUid;
      const found = isSeed ? contact.self : contact.members.find((one) => one.nodeUid === nodeUid);
      if (found === undefined || found.raftAddress === dialled) continue;
      // If the seed only repeats the peer's address from the replicated member list, ignore it. The
      // address being dialed may be a newer one that the peer itself announced.
      const record = this.#ports.records().find((one) => one.nodeUid === nodeUid);
      if (!isSeed && found.raftAddress === record?.raftAddress) continue;
      const { clientAddress, raftAddress } = found;
      log.info('peer found at a new address', { nodeId, address: raftAddress, seed });
      this.#ports.introduce({ nodeId, nodeUid, clientAddress, raftAddress, roomBytes: 0 });
    }
    return true;
  }

  #mismatch(seed: string, otherClusterId: string): string {
    return (
      `CLUSTER_MISMATCH: this node's data directory belongs to cluster ${this.#ports.clusterId}, ` +
      `but its seed ${seed} belongs to cluster ${otherClusterId}; to join that cluster use an ` +
      'empty data directory, otherwise correct --leaderaddr or cluster.genesis'
    );
  }
}

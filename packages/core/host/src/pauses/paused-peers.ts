/** The peers that have announced a pause, by the id of their meta group replica. */
import type { ReplicaId } from '@cashe/raft';
import type { PeerIdentity } from '../ports.js';

/** A notice counts for at most this long, whatever it says. */
export const PAUSE_MS_MAX = 150_000;

interface PausedPeer {
  readonly peer: PeerIdentity;
  readonly untilMs: number;
}

export class PausedPeers {
  readonly #members: () => readonly PeerIdentity[];
  readonly #onChange: (paused: readonly PeerIdentity[]) => void;
  readonly #paused = new Map<ReplicaId, PausedPeer>();
  /** The peers that have been connected at some time since a peer began to pause. */
  readonly #reached = new Set<ReplicaId>();
  #cutOffTicks = 0;

  constructor(
    members: () => readonly PeerIdentity[],
    onChange: (paused: readonly PeerIdentity[]) => void,
  ) {
    this.#members = members;
    this.#onChange = onChange;
  }

  get isEmpty(): boolean {
    return this.#paused.size === 0;
  }

  has(id: ReplicaId): boolean {
    return this.#paused.has(id);
  }

  /** When the node's pause ends at the latest, or -Infinity if it has announced none. */
  untilMs(nodeId: string): number {
    const paused = [...this.#paused.values()].find(({ peer }) => peer.nodeId === nodeId);
    return paused?.untilMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Ignores a node that is not a member. */
  begin(id: ReplicaId, ms: number, nowMs: number): void {
    const peer = this.#members().find(({ replicas }) => {
      return replicas.some(({ group, replicaId }) => group === 0 && replicaId === id);
    });
    if (peer === undefined) return;
    this.#paused.set(id, { peer, untilMs: nowMs + Math.min(ms, PAUSE_MS_MAX) });
    this.#changed();
  }

  end(id: ReplicaId): void {
    if (this.#paused.delete(id)) this.#changed();
  }

  /** A refused connection shows that the peer is down, and that the network works. */
  died(id: ReplicaId): void {
    this.#reached.delete(id);
    this.end(id);
  }

  endAll(): void {
    this.#paused.clear();
    this.#changed();
  }

  /**
   * Called once per tick. Returns true if this node has lost a peer during the pause, and has then
   * been without a running majority for `ticksMax`. The pause may then have ended unnoticed.
   */
  seemsCutOff(isConnected: (id: ReplicaId) => boolean, ticksMax: number): boolean {
    if (this.isEmpty) return false;
    const members = this.#members().flatMap(({ replicas }) => {
      return replicas.filter(({ group }) => group === 0).map(({ replicaId }) => replicaId);
    });
    const running = members.filter((id) => !this.has(id));
    const connected = running.filter(isConnected);
    for (const id of connected) this.#reached.add(id);
    const hasLostPeer = running.some((id) => this.#reached.has(id) && !connected.includes(id));
    const hasMajority = 2 * (connected.length + 1) > members.length + 1;
    this.#cutOffTicks = hasLostPeer && !hasMajority ? this.#cutOffTicks + 1 : 0;
    return this.#cutOffTicks > ticksMax;
  }

  expire(nowMs: number): void {
    if (this.isEmpty) return;
    for (const [id, { untilMs }] of this.#paused) if (untilMs <= nowMs) this.end(id);
  }

  #changed(): void {
    if (this.isEmpty) {
      this.#reached.clear();
      this.#cutOffTicks = 0;
    }
    this.#onChange([...this.#paused.values()].map(({ peer }) => peer));
  }
}

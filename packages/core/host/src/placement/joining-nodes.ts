/**
 * Delays the meta group snapshot for nodes that join an unsharded cluster, until the first split
 * has moved all keys out of that group. Otherwise each joining node would copy all keys only to
 * delete them.
 */
import type { ReplicaId } from '@cashe/raft';
import { targetVoters } from '../context/redundancy.js';
import type { Replica } from '../replica/replica.js';
import { isNewReplica } from '../snapshot/transfers.js';
import { isMoving } from './group-heartbeats.js';

/** If no slot has moved for this long, joining nodes get the snapshot anyway. */
const JOIN_WAIT_MS_MAX = 60_000;

/**
 * The responsive learners that are waiting for their first meta group snapshot. `meta` must be the
 * leader.
 */
export function waitingJoiners(meta: Replica): readonly ReplicaId[] {
  if (needsVoter(meta)) return [];
  const { config, raft } = meta;
  const { patienceTicks, progress } = raft.status();
  const waiting = progress.filter((peer) => {
    const isResponsive = peer.silentTicks < config.electionTicksMax + patienceTicks;
    return isNewReplica(peer) && peer.state === 'snapshot' && isResponsive;
  });
  return waiting.map(({ replicaId }) => replicaId);
}

export class JoinWait {
  readonly #meta: Replica;
  #slots = 0;
  #sinceMs: number | undefined;
  #isOn = false;

  constructor(meta: Replica) {
    this.#meta = meta;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /**
   * Updates whether joining nodes must wait. `isSplitComing` is true if the meta group is being
   * split or is about to be.
   */
  step(isSplitComing: boolean, nowMs: number): void {
    const { count, state } = this.#meta.store.slots;
    const isWorthIt = isSplitComing && (count > 0 || isMoving(state));
    if (!isWorthIt || count !== this.#slots) this.#sinceMs = undefined;
    this.#slots = count;
    this.#sinceMs ??= nowMs;
    const isLate = nowMs - this.#sinceMs >= JOIN_WAIT_MS_MAX;
    this.#isOn = isWorthIt && !isLate && !needsVoter(this.#meta);
  }
}

/**
 * Whether a joining node may be needed as a meta group voter soon, which takes priority over a
 * split.
 */
function needsVoter({ raft, store }: Replica): boolean {
  const { voters } = raft.status().configuration;
  if (voters.length < targetVoters(store.settings().replicationFactor, Infinity)) return true;
  return store.nodes().some(({ cordoned, leaving, replicaId }) => {
    return voters.includes(replicaId) && (cordoned || leaving);
  });
}

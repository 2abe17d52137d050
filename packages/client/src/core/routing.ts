import type { GroupLeader } from '@cashe/codec';

/** The leader of each group, as announced by the nodes. It is a hint, and the highest term wins. */
export class LeaderTable {
  readonly #leaders = new Map<number, GroupLeader>();

  /** Returns true if the announcement names a leader that was not known before. */
  observe(push: GroupLeader): boolean {
    const known = this.#leaders.get(push.group);
    if (known !== undefined) {
      if (push.term < known.term) return false;
      if (push.term === known.term && (known.nodeId !== '' || push.nodeId === '')) return false;
    }
    this.#leaders.set(push.group, push);
    return push.nodeId !== '';
  }

  /** Undefined while none is known. */
  leaderOf(group: number): GroupLeader | undefined {
    const leader = this.#leaders.get(group);
    return leader === undefined || leader.nodeId === '' ? undefined : leader;
  }

  /** Returns 0 before the first announcement. */
  termOf(group: number): number {
    return this.#leaders.get(group)?.term ?? 0;
  }

  all(): GroupLeader[] {
    return [...this.#leaders.values()];
  }
}

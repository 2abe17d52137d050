/** A map keyed by group and replica id, since a replica id is unique only within its group. */
import type { ReplicaId } from '@cashe/raft';
import type { ReplicaAddress } from '../ports.js';

export class ReplicaMap<T> {
  readonly #groups = new Map<number, Map<ReplicaId, T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get({ group, replicaId }: ReplicaAddress): T | undefined {
    return this.#groups.get(group)?.get(replicaId);
  }

  set({ group, replicaId }: ReplicaAddress, value: T): void {
    const known = this.#groups.get(group) ?? new Map<ReplicaId, T>();
    this.#groups.set(group, known);
    if (!known.has(replicaId)) this.#size += 1;
    known.set(replicaId, value);
  }

  delete({ group, replicaId }: ReplicaAddress): void {
    const known = this.#groups.get(group);
    if (known?.delete(replicaId) !== true) return;
    this.#size -= 1;
    if (known.size === 0) this.#groups.delete(group);
  }

  clear(): void {
    this.#groups.clear();
    this.#size = 0;
  }

  /** Returns a copy, so later deletions do not affect the iteration. */
  entries(): [ReplicaAddress, T][] {
    return [...this.#groups].flatMap(([group, replicas]) => {
      return Array.from(replicas, ([replicaId, value]): [ReplicaAddress, T] => {
        return [{ group, replicaId }, value];
      });
    });
  }
}

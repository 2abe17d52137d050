/**
 * Checks that a replica is removed only on request: the meta group's log must mark it as leaving
 * before any group commits a configuration without it.
 */
import type { Entry } from '@cashe/raft';
import { configurationCodec } from '@cashe/server/simulation';
import type { StateMachine } from '@cashe/store';
import { SimulationFailure } from '../run/failure.js';

export class Removals {
  readonly #founders: ReadonlySet<number>;
  /** Each group's current replica ids. */
  readonly #members: Map<number, ReadonlySet<number>> = new Map();
  /** Replicas that were ever marked as leaving, as `group/replicaId`. */
  readonly #leaving: Set<string> = new Set();

  readonly #deleted: { readonly group: number; readonly replicaId: number }[] = [];

  /** The initial members have replica ids 1 to `founders`. */
  constructor(founders: number) {
    this.#founders = new Set(Array.from({ length: founders }, (_, index) => index + 1));
  }

  /** Called for each entry of the group's log, after `store` has applied it. */
  applied(group: number, { index, kind, data }: Entry, store: StateMachine): void {
    if (group === 0) {
      for (const { group: later, voters } of store.groups().later) {
        if (!this.#members.has(later)) this.#members.set(later, new Set(voters));
      }
      for (const { replicaId, leaving } of store.nodes()) {
        if (leaving) this.#leaving.add(`0/${replicaId}`);
      }
      for (const one of store.placement()) {
        if (one.leaving) this.#leaving.add(`${one.group}/${one.replicaId}`);
      }
    }
    if (kind !== 'configuration') return;
    const { voters, votersOutgoing, learners } = configurationCodec.decode(data);
    const members = new Set([...voters, ...votersOutgoing, ...learners]);
    for (const replicaId of this.#members.get(group) ?? this.#founders) {
      if (members.has(replicaId) || this.#leaving.has(`${group}/${replicaId}`)) continue;
      const who = `replica ${replicaId} of group ${group}`;
      throw new SimulationFailure('safety', `${index} removes ${who}, which was not leaving`);
    }
    this.#members.set(group, members);
  }

  /** Records that a running node has deleted its replica. */
  deleted(group: number, replicaId: number): void {
    this.#deleted.push({ group, replicaId });
  }

  /**
   * Checks that no deleted replica is still a member. Call only after all committed entries are
   * applied, since a leader that removes itself acts before any replica applies the entry.
   */
  checkDeleted(): void {
    for (const { group, replicaId } of this.#deleted) {
      if (!(this.#members.get(group) ?? this.#founders).has(replicaId)) continue;
      const who = `replica ${replicaId} of group ${group}`;
      throw new SimulationFailure('safety', `${who} was deleted, but is a member`);
    }
  }
}

/**
 * Nobody is removed whom no operator asked to leave: held against the logs, where the record of a
 * node in group 0 says so before any group has a configuration without it. Whoever decided it
 * cannot know better.
 */
import type { Entry } from '@cashe/raft';
import { configurationCodec } from '@cashe/server/simulation';
import type { StateMachine } from '@cashe/store';
import { SimulationFailure } from '../run/failure.js';

export class Removals {
  readonly #founders: ReadonlySet<number>;
  /** By group. */
  readonly #members: Map<number, ReadonlySet<number>> = new Map();
  /** `group/replica id`; nothing takes back that one leaves. */
  readonly #leaving: Set<string> = new Set();

  readonly #deleted: { readonly group: number; readonly replicaId: number }[] = [];

  /** Founders have the replica ids from 1 on. */
  constructor(founders: number) {
    this.#founders = new Set(Array.from({ length: founders }, (_, index) => index + 1));
  }

  /** The next entry of the group's log; `store` has applied it. */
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
      throw new SimulationFailure('safety', `${index} removes ${who}: nobody asked it to leave`);
    }
    this.#members.set(group, members);
  }

  /** A node that goes on has deleted the replica (R44). */
  deleted(group: number, replicaId: number): void {
    this.#deleted.push({ group, replicaId });
  }

  /**
   * Once everything that is committed was applied: a leader that removes itself knows of it before
   * anybody applies the entry.
   */
  checkDeleted(): void {
    for (const { group, replicaId } of this.#deleted) {
      if (!(this.#members.get(group) ?? this.#founders).has(replicaId)) continue;
      const who = `replica ${replicaId} of group ${group}`;
      throw new SimulationFailure('safety', `${who} was deleted, but is a member`);
    }
  }
}

/** Mutants that have an effect only in a cluster with several shards. */
import type { Mutant } from './mutant.js';

export const groupMutants: readonly Mutant[] = [
  {
    name: 'groups-not-awaited',
    breaks: 'a policy change is acknowledged before every shard has applied it',
    test: 'is awaited by the caller, and a timeout names the lagging shards',
    find: 'check: () => (behind().length === 0 ? response() : undefined),',
    put: 'check: response,',
  },
  {
    name: 'groups-not-notified',
    breaks: 'changed settings are not propagated from the meta group to the shards',
    test: "follow the meta group's, with one entry per change",
    find: 'if (replica.store.settingsRevision() >= revision) return undefined;',
    put: 'if (revision > 0) return undefined;',
  },
  {
    name: 'member-gone-too-early',
    breaks: 'a node leaves the meta group while a shard still needs its vote',
    test: 'stays in the meta group until the shards no longer need it',
    find: 'const held = replica === this.#meta ? this.#held(nodes) : NOBODY;',
    put: 'const held = nodes.length === 0 ? this.#held(nodes) : NOBODY;',
  },
  {
    name: 'group-takes-all',
    breaks: 'each shard may use the capacity of the whole node',
    test: 'matches the real one:',
    find: 'Math.floor(total / sharers));',
    put: 'total / Math.min(1, sharers));',
  },
  {
    name: 'old-table-deletes',
    breaks: 'a node with an outdated placement table deletes a newly assigned replica',
    test: 'keeps a replica that was assigned to it later',
    find: 'const isDropped = !isPlaced && meta.appliedIndex >= replicaId;',
    put: 'const isDropped = !isPlaced && replicaId > 0;',
  },
  {
    name: 'order-not-awaited',
    breaks: 'the planner proposes a step while the previous one may still commit',
    test: 'blocks the next one, whatever changes meanwhile',
    find: 'this.#isBusy = this.#meta.proposeControl(control, Infinity,',
    put: 'this.#isBusy = this.#meta.proposeControl(control, this.#parts.clock.nowMs() + 100,',
  },
  {
    name: 'room-not-made',
    breaks: 'a replica is placed on a node that has no capacity for it',
    test: 'lowers the limits before a node has to hold more, and raises them after',
    find: "if (future.taken[move.to]! + weight > view.groupsPerNode) return 'room';",
    put: "if (future.taken[move.to]! + weight > 2 * view.groupsPerNode) return 'room';",
  },
  {
    name: 'zone-shared',
    breaks: "a shard's replicas stay in one zone although another zone has capacity",
    test: 'spread over zones first and balance load second, after any changes',
    find: 'if (most < 2) continue;',
    put: 'if (most < 20) continue;',
  },
];

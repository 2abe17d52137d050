/** Bugs that only several groups of keys can show. */
import type { Mutant } from './mutant.js';

export const groupMutants: readonly Mutant[] = [
  {
    name: 'groups-not-awaited',
    breaks: 'a change of permissions is answered before every group has it',
    standsFor: 'R49',
    test: 'is awaited by the caller, and a timeout names the lagging shards',
    find: 'check: () => (behind().length === 0 ? response() : undefined),',
    put: 'check: response,',
  },
  {
    name: 'groups-not-told',
    breaks: 'other groups than group 0 never hear of changed settings',
    standsFor: 'R11, R49',
    test: "follow the meta group's, with one entry per change",
    find: 'if (replica.store.settingsRevision() >= revision) return undefined;',
    put: 'if (revision > 0) return undefined;',
  },
  {
    name: 'member-gone-too-early',
    breaks: 'a node ends when group 0 has let it go, though another group needs its vote',
    standsFor: 'B35, R42',
    test: 'stays in the meta group until the shards no longer need it',
    find: 'const held = replica === this.#meta ? this.#held(nodes) : NOBODY;',
    put: 'const held = nodes.length === 0 ? this.#held(nodes) : NOBODY;',
  },
  {
    name: 'group-takes-all',
    breaks: 'each group may hold as much as the whole node',
    standsFor: 'R48',
    test: 'matches the real one:',
    find: 'Math.floor(total / sharers));',
    put: 'total / Math.min(1, sharers));',
  },
  {
    name: 'old-table-deletes',
    breaks: 'a node deletes replicas that group 0 placed later than what it has applied',
    standsFor: 'R42, R44',
    test: 'keeps a replica that was assigned to it later',
    find: 'const isDropped = !isPlaced && meta.appliedIndex >= replicaId;',
    put: 'const isDropped = !isPlaced && replicaId > 0;',
  },
  {
    name: 'order-not-awaited',
    breaks: 'the planner orders again while an order may still be carried out',
    standsFor: 'R43',
    test: 'blocks the next one, whatever changes meanwhile',
    find: 'this.#isBusy = this.#meta.command(command, Infinity,',
    put: 'this.#isBusy = this.#meta.command(command, this.#parts.clock.nowMs() + 100,',
  },
  {
    name: 'room-not-made',
    breaks: 'a replica is placed where the limits leave no room for it',
    standsFor: 'R48',
    test: 'lowers the limits before a node has to hold more, and raises them after',
    find: "if (future.taken[move.to]! + weight > view.groupsPerNode) return 'room';",
    put: "if (future.taken[move.to]! + weight > 2 * view.groupsPerNode) return 'room';",
  },
  {
    name: 'zone-shared',
    breaks: 'replicas of a group stay in one zone though another has room',
    standsFor: 'R46',
    test: 'spread over zones first and balance load second, after any changes',
    find: 'if (most < 2) continue;',
    put: 'if (most < 20) continue;',
  },
];

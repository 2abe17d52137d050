/** Mutants in the spans whose units the coordinator evaluates against frozen shards. */
import type { Mutant } from './mutant.js';

export const gatheringMutants: readonly Mutant[] = [
  {
    name: 'gather-prepares-thawed',
    breaks: 'a shard prepares effects although it has changed since the coordinator read it',
    test: 'frees a shard whose coordinator falls silent',
    find: 'if (frozen?.index !== call.frozenIndex) {',
    put: 'if (frozen !== undefined && frozen.index !== call.frozenIndex) {',
    also: {
      find: 'const parts = frozen ? decoded',
      put: 'const parts = call.frozenIndex !== undefined ? decoded',
    },
  },
  {
    name: 'gather-skips-read-shard',
    breaks: 'a shard that was only read does not confirm its freeze',
    test: 'commits nothing if only a shard that it has read loses its freeze',
    find: 'if (plan.parts.has(group)) continue;',
    put: 'if (plan.parts.has(group) || (group > 0 && !parts.has(group))) continue;',
  },
  {
    name: 'gather-keeps-dependents',
    breaks: 'a unit commits with the writes of one that a shard has rejected',
    test: 'changes nothing if a shard has no room, and commits nothing that has seen it',
    find: 'if (this.#isTainted(plan.usedSlots ?? [])) return skipped;',
    put: '',
  },
  {
    name: 'gather-freezes-for-ever',
    breaks: 'a shard stays frozen after its coordinator has gone',
    test: 'frees a shard whose coordinator falls silent',
    find: 'if (isLate) this.end();',
    put: 'if (isLate && current.waiting) this.end();',
  },
  {
    name: 'gather-trusts-own-freeze',
    breaks: "a unit commits although the meta group's keys have changed since it read them",
    test: 'is skipped if the freeze of the meta group has ended',
    find: 'const isIntact = this.#freeze.stateFor(span.id) !== undefined;',
    put: 'const isIntact = this.#freeze !== undefined;',
  },
  {
    name: 'gather-ignores-own-round',
    breaks: 'a unit misses an earlier write of the round that decides it',
    test: 'is skipped after a write of the same round',
    find: 'savepoint.effectCount > this.#ownEffects)',
    put: 'savepoint.effectCount < this.#ownEffects)',
  },
  {
    name: 'gather-fetches-raw-clock',
    breaks: "the coordinator reads the TTLs of a hash's fields by its own cluster time",
    test: 'carries TTLs and field TTLs to a shard with another cluster time',
    find: 'clockLeadMs: state.clusterTimeMs - timeMs,',
    put: 'clockLeadMs: 0 * timeMs,',
    isSimulated: false,
  },
  {
    name: 'gather-stores-raw-clock',
    breaks: "a shard stores the TTLs of a hash's fields in the coordinator's cluster time",
    test: 'carries TTLs and field TTLs to a shard with another cluster time',
    find: 'clockShiftMs: view.nowMs - frozenMs',
    put: 'clockShiftMs: 0 * frozenMs',
    isSimulated: false,
  },
  {
    name: 'gather-reads-old-replica',
    breaks: 'the coordinator reads a replica that has not applied the frozen index',
    test: 'does not read a replica that is behind the freeze',
    find: 'hasKeys && store.appliedIndex === state.index',
    put: 'hasKeys && store.appliedIndex <= state.index',
  },
  {
    name: 'gather-trusts-wall-clocks',
    breaks: 'a key expires early after it has moved to a shard whose wall clock is ahead',
    test: 'shortens no TTL if a clock is',
    find: "view.nowMs + view.clock.extensionOf(to, 'key');",
    put: 'view.nowMs;',
  },
  {
    name: 'gather-keeps-raw-ttl',
    breaks: 'a key expires earlier in a shard that was frozen before the others',
    test: 'keeps a Unix expiry in a shard that was frozen earlier',
    find: "ttlShiftMs: view.clock.lagOf(group, 'key'),",
    put: 'ttlShiftMs: 0,',
    isSimulated: false,
  },
];

/**
 * Changes settings and the access policy, and splits and merges shards, while the cluster serves
 * requests under faults. Requests overlap, go through any node and sometimes carry a stale
 * revision.
 */
import {
  type AccessGrant,
  type AccessPolicy,
  initialSettings,
  openPolicy,
  type SettingsChanges,
} from '@cashe/codec';
import type { AdminCall, AdminResponse } from '@cashe/host';
import { recordBytes } from '@cashe/store';
import { sendAdminRequest } from '../clients/operator-call.js';
import { UNARY } from '../clients/principals.js';
import type { SeededRandom } from '../environment/random.js';
import { SPAN_PREFIX } from '../reference/span-history.js';
import { SimulationFailure } from '../run/failure.js';
import { KEY_GROUPS } from '../run/swarm-sharding.js';
import type { World } from '../run/world.js';

type Change = 'settings' | 'access' | 'split' | 'merge' | 'cancel' | 'regroup';

const CALL_MS = 3_000;
const KEY_BYTES = 4;
/** Limits splits, because each additional group slows down the simulation. */
const SPLIT_GROUPS_MAX = 4;

export class OperatorNemesis {
  readonly counts: Map<Change, number> = new Map();
  readonly #world: World;
  readonly #generators: SeededRandom;
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
    this.#generators = world.random.fork();
  }

  start(): void {
    const { settingsGapMs, accessGapMs, splitGapMs, mergeGapMs, regroupGapMs } = this.#world.swarm;
    if (settingsGapMs > 0) this.#repeat('settings', settingsGapMs);
    if (accessGapMs > 0) this.#repeat('access', accessGapMs);
    if (splitGapMs > 0) this.#repeat('split', splitGapMs);
    if (splitGapMs > 0 && mergeGapMs > 0) this.#repeat('merge', mergeGapMs);
    const { cancelGapMs = 0 } = this.#world.swarm;
    if (cancelGapMs > 0) this.#repeat('cancel', cancelGapMs);
    if (regroupGapMs > 0) this.#repeat('regroup', regroupGapMs);
  }

  stop(): void {
    this.#isOver = true;
  }

  #repeat(change: Change, gapMs: number): void {
    this.#world.time.after(this.#generators.between(0, 2 * gapMs), () => {
      if (this.#isOver) return;
      const random = this.#generators.fork();
      const number = this.#world.nextFault();
      if (number !== undefined) this.#make(change, random, number);
      this.#repeat(change, gapMs);
    });
  }

  #make(change: Change, random: SeededRandom, number: number): void {
    const members = this.#world.nodes.filter(({ isUp }) => isUp);
    if (members.length === 0) return;
    const through = random.pick(members);
    const { nodeId } = through;
    this.counts.set(change, (this.counts.get(change) ?? 0) + 1);
    const call = this.#callFor(change, random);
    if (call === undefined) return;
    const text = JSON.stringify(call);
    this.#world.trace(() => `fault ${number}: ${nodeId} gets admin request ${text}`);
    const world = this.#world;
    sendAdminRequest({ world, through, call, waitMs: CALL_MS, random }, (response) => {
      world.trace(() => `operator, ${number}: ${JSON.stringify(response)}`);
      this.#checkPropagated(response);
    });
  }

  #callFor(change: Change, random: SeededRandom): AdminCall | undefined {
    if (change === 'settings') return this.#settings(random);
    if (change === 'access') return this.#access(random);
    if (change === 'regroup') return this.#regroup(random);
    const { groups, swarm } = this.#world;
    if (change === 'cancel') {
      groups.mayReturnSlots = true;
      return { kind: 'cancelReshard' };
    }
    const { count } = groups;
    const shards = groups.all.filter(({ ledger }) => ledger.hasSlots).map(({ group }) => group);
    if (change === 'merge') {
      const some = (): number => (random.chance(0.3) ? random.below(count) : 0);
      return { kind: 'mergeGroup', group: some(), into: some() };
    }
    const hasRetired = shards.length < count - 1;
    if (count > SPLIT_GROUPS_MAX && !hasRetired) return undefined;
    const group = swarm.mergeGapMs > 0 ? random.pick(shards) : random.below(count);
    return { kind: 'splitGroup', group, into: random.pick([0, 2, 3]) };
  }

  /**
   * Checks that a settings or policy change has reached every group by the time it is acknowledged.
   * A shard newly created by a split is exempt until it gets hash slots.
   */
  #checkPropagated(response: AdminResponse): void {
    for (const { group, ledger } of this.#world.groups.all) {
      const [reported, known] =
        response.result === 'accessSet'
          ? [response.revision, ledger.access.revision]
          : [response.result === 'settings' ? response.revision : 0, ledger.settingsRevision];
      if (known >= reported || !(group === 0 || ledger.hasSlots)) continue;
      const text = `${response.result} at revision ${reported}: group ${group} is at ${known}`;
      this.#world.fail(new SimulationFailure('safety', text));
    }
  }

  /** Regroups the keys of any kind of client, or cancels the change in progress. */
  #regroup(random: SeededRandom): AdminCall {
    const { groups, swarm } = this.#world;
    const isRunning = groups.meta.ledger.settings.nextKeyGroups !== '';
    if (isRunning && random.chance(0.15)) return { kind: 'cancelReshard' };
    const pair = `${SPAN_PREFIX}0 ${SPAN_PREFIX}${1 + random.below(swarm.spanKeys || 1)}`;
    const choices = [
      [...KEY_GROUPS, 'k*', ''],
      [pair, `${SPAN_PREFIX}*`, ''],
      ['o1* of-transactions', ''],
    ];
    const keyGroups = choices.flatMap((some) => random.pick(some) || []).join(', ');
    // The change fails if a split has begun before it.
    if (swarm.redisHash === 'online' && (!groups.isSplit || random.chance(0.2))) {
      return { kind: 'changeSettings', changes: { keyGroups, slotHash: 'redis' } };
    }
    return { kind: 'changeSettings', changes: { keyGroups } };
  }

  #settings(random: SeededRandom): { kind: 'changeSettings'; changes: SettingsChanges } {
    const { keyCount, valueBytes, membershipFaults, reads } = this.#world.swarm;
    const room = 1 + Math.ceil(keyCount * random.pick([0.1, 0.3, 0.7, 1.2]));
    const roomBytes =
      room * recordBytes(initialSettings, KEY_BYTES + Math.max(valueBytes, KEY_BYTES * 4), false);
    const some = <T>(value: T): T | undefined => (random.chance(0.4) ? value : undefined);
    const changes: SettingsChanges = {
      entriesMax: some(random.pick([0, room])),
      bytesMax: some(random.pick([256 * 1024 * 1024, roomBytes])),
      defaultTtlMs: random.chance(0.2) ? random.pick([0, 50, 2000]) : undefined,
      eviction: some(random.pick(['lru', 'volatile-lru', 'noeviction'] as const)),
      reads: reads.length > 1 ? some(random.pick(reads)) : undefined,
      // Change the replication factor only in runs with membership faults.
      replicationFactor: membershipFaults.length > 0 ? some(random.pick([1, 3, 5])) : undefined,
      sessionsMax: random.chance(0.2) ? random.pick([2, 5, 16_384]) : undefined,
      sessionWindow: random.chance(0.2) ? random.pick([1, 4, 64]) : undefined,
      sessionIdleMs: random.chance(0.2) ? random.pick([20, 300, 600_000]) : undefined,
      entryBytes: random.chance(0.2) ? random.pick([0, 72, 200]) : undefined,
    };
    const isEmpty = Object.values(changes).every((value) => value === undefined);
    return { kind: 'changeSettings', changes: isEmpty ? { entriesMax: room } : changes };
  }

  #access(random: SeededRandom): {
    kind: 'setAccess';
    policy: AccessPolicy;
    expectedRevision: number;
  } {
    const { revision } = this.#world.groups.meta.ledger.access;
    const isOld = revision > 1 && random.chance(0.1);
    const policy = random.chance(0.2) ? openPolicy : somePolicy(random);
    return { kind: 'setAccess', policy, expectedRevision: isOld ? revision - 1 : revision };
  }
}

/**
 * Builds a random access policy. The clients named `p*` keep full access, because they run the
 * final liveness check.
 */
function somePolicy(random: SeededRandom): AccessPolicy {
  const grants = (prefix: string): AccessGrant[] => [
    { verb: 'read', prefix },
    { verb: 'write', prefix },
  ];
  const roles = [
    { name: 'all', grants: grants('') },
    { name: 'some', grants: [...grants('k0'), ...grants('k2'), { verb: 'read', prefix: 'k1' }] },
    { name: 'reader', grants: [{ verb: 'read', prefix: '' }] },
  ] as const;
  const names = ['c0', 'c1', 'c2', 'c3', 'r0', 'r1'].map((name) => `client/${name}`);
  const bindings = [{ principal: 'client/p*', role: 'all' }];
  for (const principal of [UNARY, ...names]) {
    const role = random.pick(['all', 'all', 'some', 'reader', '']);
    if (role !== '') bindings.push({ principal, role });
  }
  return { roles, bindings, tokens: [] };
}

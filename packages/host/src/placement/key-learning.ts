/**
 * Learns which keys are used together while the cluster has one shard. Each node reports what its
 * commands show until `cluster.key_use` has it. See docs/internals/sharding.md#key-groups.
 */
import {
  type Bytes,
  Code,
  databasesOf,
  decodeKeyUse,
  encodeKeyUse,
  familyOf,
  hashTag,
  isOverflowing,
  joinKeyGroups,
  joinKeyUse,
  KeyGroups,
  type KeyUse,
  maskedKey,
  noKeyGroups,
  noKeyUse,
  type Settings,
  type UsedKey,
} from '@cashe/codec';
import { hasOneShard } from '@cashe/store';
import type { KeyUseObserver } from '../context/replica-context.js';
import { outdatedMember } from '../context/version-gate.js';
import type { Clock } from '../ports.js';
import type { Replica } from '../replica/replica.js';

type Meta = Pick<Replica, 'store' | 'isSettled' | 'proposeControl'>;

/** The least time between two reports of a node. */
const REPORT_MS = 250;
/** Calls of one command that teach nothing are examined only this often per tick. */
const FRUITLESS_PER_TICK_MAX = 8;

/** Runs on every node, because followers evaluate scripts that only read. */
export class KeyLearner implements KeyUseObserver {
  groups: KeyGroups = noKeyGroups;
  readonly #meta: () => Meta;
  readonly #clock: Clock;
  readonly #send: (keyUse: KeyUse) => void;
  #settings: Settings | undefined;
  #recorded: KeyUse = noKeyUse;
  /** Includes `#recorded`, and is the same object if there is nothing to report. */
  #known: KeyUse = noKeyUse;
  readonly #fruitless = new Map<string, number>();
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(meta: () => Meta, clock: Clock, send: (keyUse: KeyUse) => void) {
    this.#meta = meta;
    this.#clock = clock;
    this.#send = send;
  }

  usedTogether(command: string, keys: readonly UsedKey[]): void {
    const fruitless = this.#fruitless.get(command) ?? 0;
    if (isOverflowing(this.#known) || fruitless >= FRUITLESS_PER_TICK_MAX) return;
    const before = this.#known;
    const family = familyOf(keys, this.groups);
    if (family === undefined) {
      const names = keys.slice(0, 2).map(({ tag }) => maskedKey(tag));
      const remedy = `only the key group ${databasesOf(keys)} would keep them together`;
      this.needsOneShard(`${command} on keys without a pattern: ${names.join(' ')}; ${remedy}`);
    } else {
      this.#learn({ ...noKeyUse, groups: new KeyGroups([family]) });
    }
    if (this.#known === before) this.#fruitless.set(command, fruitless + 1);
  }

  needsOneShard(failure: string): void {
    this.#learn({ ...noKeyUse, failures: [failure] });
  }

  withholdGroupOf(key: Bytes, database: number): void {
    const { groups, withheld } = this.#known;
    const tag = hashTag(key);
    const rule = groups.ruleOf(tag, database);
    if (rule === undefined || withheld.ruleOf(tag, database) !== undefined) return;
    this.#learn({ ...noKeyUse, withheld: new KeyGroups([[rule]]) });
  }

  tick(): void {
    const { store } = this.#meta();
    if (this.#fruitless.size > 0) this.#fruitless.clear();
    if (store.settings() !== this.#settings) {
      this.#settings = store.settings();
      this.#recorded = decodeKeyUse(this.#settings.keyUse);
      const own = hasOneShard(store.groups()) ? { ...this.#known, sinceMs: 0 } : noKeyUse;
      this.#adopt(joinKeyUse(this.#recorded, own));
    }
    if (this.#known === this.#recorded || !hasOneShard(store.groups())) return;
    if (this.#clock.nowMs() < this.#nextReportMs) return;
    this.#nextReportMs = this.#clock.nowMs() + REPORT_MS;
    if (outdatedMember(store.nodes(), recording('')) === undefined) this.#send(this.#known);
  }

  #learn(added: KeyUse): void {
    const known = joinKeyUse(this.#known, added);
    if (known !== this.#known) this.#adopt(known);
  }

  #adopt(known: KeyUse): void {
    this.#known = known;
    this.groups = joinKeyGroups(this.#meta().store.slots.keys.groups, known.groups);
  }
}

/** Runs on the meta group's leader, and logs what the nodes report. */
export class KeyUseRecorder {
  readonly #meta: Meta;
  readonly #clock: Clock;
  #reported: KeyUse = noKeyUse;
  #isRecording = false;

  constructor(meta: Meta, clock: Clock) {
    this.#meta = meta;
    this.#clock = clock;
  }

  add(keyUse: KeyUse): void {
    this.#reported = joinKeyUse(this.#reported, { ...keyUse, sinceMs: 0 });
    this.step();
  }

  /** Only one entry is in flight, because each replaces the whole setting. */
  step(): void {
    const { isSettled, store } = this.#meta;
    if (this.#isRecording || !isSettled) return;
    const keyUse = this.#wanted();
    this.#reported = noKeyUse;
    if (keyUse === store.settings().keyUse) return;
    const control = recording(keyUse);
    if (outdatedMember(store.nodes(), control) !== undefined) return;
    this.#isRecording = this.#meta.proposeControl(control, Infinity, ({ code }) => {
      this.#isRecording = false;
      if (code === Code.OK) this.step();
    });
  }

  /** The observation begins with the first hold or report, and ends with a split. */
  #wanted(): string {
    const { store } = this.#meta;
    const { keyUse, splitHolds } = store.settings();
    if (!hasOneShard(store.groups())) return '';
    if (this.#reported === noKeyUse && (keyUse !== '' || splitHolds === 0)) return keyUse;
    const sinceMs = Math.max(1, Math.floor(this.#clock.wallMs()));
    return encodeKeyUse(joinKeyUse(decodeKeyUse(keyUse), { ...this.#reported, sinceMs }));
  }
}

/** Whether the operator has since added the group that the failure names. */
export function isRemedied(failure: string, groups: KeyGroups): boolean {
  const named = /; only the key group ((?:db=\d+ )+)would/.exec(failure)?.[1]?.match(/\d+/g);
  return !!named && groups.keepsTogether(named.map((text) => ({ kind: 'database', text })));
}

function recording(keyUse: string) {
  return { kind: 'changeSettings', changes: { keyUse }, revision: 0 } as const;
}

/**
 * Observes which keys commands use together. Each node reports the busy ones. With one shard, it
 * also reports what would fail after a split until `cluster.key_use` has it. See
 * docs/internals/sharding.md#key-groups.
 *
 * The evaluator compares each key of a command with its first (`key-scope.ts`), and
 * `key-families.ts` generalizes those in different slots to a family of patterns. With one shard
 * every replica does so. With several the coordinator does, for the commands that have spanned
 * shards.
 */
import {
  Code,
  decodeKeyUse,
  encodeKeyUse,
  joinKeyUse,
  type KeyGroups,
  type KeyPattern,
  type KeyUse,
  noKeyUse,
  type Settings,
  type UsedKey,
} from '@cashe/codec';
import { hasOneShard } from '@cashe/store';
import type { AdminCall, Clock } from '../ports.js';
import type { KeyUseObserver } from '../replica/executor-ports.js';
import type { Replica } from '../replica/replica.js';
import { BusyKeys } from './busy-keys.js';

type Meta = Pick<Replica, 'store' | 'isSettled' | 'proposeControl'>;

/** The least time between two reports of a node. */
const REPORT_MS = 250;

/** Runs on every node, because followers evaluate scripts that only read. */
export class KeyLearner implements KeyUseObserver {
  readonly #meta: () => Meta;
  readonly #clock: Clock;
  readonly #send: (call: AdminCall) => void;
  readonly #busy: BusyKeys;
  /** Busy families wait for the next tick, so that no call starts during an evaluation. */
  readonly #unreported: (readonly KeyPattern[])[] = [];
  #settings: Settings | undefined;
  #recorded: KeyUse = noKeyUse;
  /** Includes `#recorded`, and is the same object if this node has learned nothing more. */
  #known: KeyUse = noKeyUse;
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(meta: () => Meta, clock: Clock, send: (call: AdminCall) => void) {
    this.#meta = meta;
    this.#clock = clock;
    this.#send = send;
    this.#busy = new BusyKeys((patterns) => this.#unreported.push(patterns));
  }

  get groups(): KeyGroups {
    return this.#busy.groups;
  }

  usedTogether(keys: readonly UsedKey[]): void {
    this.#busy.sample(keys);
  }

  needsOneShard(failure: string): void {
    this.#known = joinKeyUse(this.#known, { sinceMs: 0, failures: [failure] });
  }

  tick(): void {
    const { store } = this.#meta();
    const nowMs = this.#clock.nowMs();
    this.#busy.tick(nowMs, store.slots.keys.groups);
    const patterns = this.#unreported.shift();
    if (patterns !== undefined) this.#send({ kind: 'reportBusyKeys', patterns });
    if (store.settings() !== this.#settings) {
      this.#settings = store.settings();
      this.#recorded = decodeKeyUse(this.#settings.keyUse);
      const own = hasOneShard(store.groups()) ? { ...this.#known, sinceMs: 0 } : noKeyUse;
      this.#known = joinKeyUse(this.#recorded, own);
    }
    if (this.#known === this.#recorded || nowMs < this.#nextReportMs) return;
    this.#nextReportMs = nowMs + REPORT_MS;
    if (hasOneShard(store.groups())) this.#send({ kind: 'reportKeyUse', keyUse: this.#known });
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
    this.#isRecording = this.#meta.proposeControl(control, Infinity, ({ code }) => {
      this.#isRecording = false;
      if (code === Code.OK) this.step();
    });
  }

  /** The observation begins with the first hold or report, and ends with a split. */
  #wanted(): string {
    const { store } = this.#meta;
    const { keyUse, splitHolds, suggestedKeyGroups } = store.settings();
    if (!hasOneShard(store.groups())) return '';
    const isIdle = splitHolds === 0 && suggestedKeyGroups === '';
    if (this.#reported === noKeyUse && (keyUse !== '' || isIdle)) return keyUse;
    const sinceMs = Math.max(1, Math.floor(this.#clock.wallMs()));
    return encodeKeyUse(joinKeyUse(decodeKeyUse(keyUse), { ...this.#reported, sinceMs }));
  }
}

function recording(keyUse: string) {
  return { kind: 'changeSettings', changes: { keyUse }, revision: 0 } as const;
}

/**
 * Records split holds in the meta group's log. A hold is a reason to block automatic splits, such
 * as a transaction on keys of several slots. The node that observes one keeps reporting it to the
 * leader until it has applied the entry itself, so a lost message or a leader change does not lose
 * the hold.
 */
import { allowsAutoSplit, Code, describeSplitHolds, settingRules } from '@cashe/codec';
import { hasOneShard } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';

type Meta = Pick<Replica, 'store' | 'isSettled' | 'proposeControl'>;

/**
 * Interval between a node's reports of reasons to block automatic splits, and the deadline of each
 * report.
 */
export const HOLD_REPORT_MS = 1_000;

/**
 * Runs on every node. Reports observed reasons to block automatic splits until they are in the meta
 * group's log.
 */
export class HoldReporter {
  readonly #meta: Meta;
  readonly #clock: Clock;
  readonly #send: (holds: number) => void;
  #observed = 0;
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(meta: Meta, clock: Clock, send: (holds: number) => void) {
    this.#meta = meta;
    this.#clock = clock;
    this.#send = send;
  }

  observe(holds: number): void {
    this.#observed |= holds;
    this.tick();
  }

  tick(): void {
    const holds = unrecorded(this.#meta, this.#observed);
    if (holds === 0 || this.#clock.nowMs() < this.#nextReportMs) return;
    this.#nextReportMs = this.#clock.nowMs() + HOLD_REPORT_MS;
    this.#send(holds);
  }
}

/** Runs on the meta group's leader. Commits the reported reasons to block automatic splits. */
export class HoldRecorder {
  readonly #meta: Meta;
  readonly #log: Logger;
  /**
   * Bit set of the reported reasons to block splits. They take effect at once, without waiting for
   * their log entry.
   */
  #reported = 0;
  #isRecording = false;

  constructor(meta: Meta, log: Logger) {
    this.#meta = meta;
    this.#log = log;
  }

  get allowsAutoSplit(): boolean {
    const { store } = this.#meta;
    const { autoSplit, splitHolds } = store.settings();
    const settings = { autoSplit, splitHolds: splitHolds | this.#reported };
    // This runs on every tick, and only needs to know whether there are several shards.
    const { slots } = store.groups();
    return allowsAutoSplit(settings, slots[0] === slots.at(-1) ? 1 : 2);
  }

  add(holds: number): void {
    const added = unrecorded(this.#meta, holds) & ~this.#reported;
    if (added === 0) return;
    this.#reported |= added;
    this.#log.warn('automatic splits are held', {
      reason: describeSplitHolds(added).join('; '),
      release:
        'check the plan with cashe split 0 --dry-run, then run cashe split 0 or ' +
        'cashe config set cluster.auto_split on',
    });
    this.step();
  }

  /**
   * Proposes the reported reasons that are not in the log yet. Only one entry is in flight, because
   * each replaces the whole bit set.
   */
  step(): void {
    const { isSettled, store } = this.#meta;
    const holds = unrecorded(this.#meta, this.#reported);
    if (holds === 0 || this.#isRecording || !isSettled) return;
    const changes = { splitHolds: store.settings().splitHolds | holds };
    const control = { kind: 'changeSettings', changes, revision: 0 } as const;
    this.#isRecording = this.#meta.proposeControl(control, Infinity, ({ code }) => {
      this.#isRecording = false;
      if (code === Code.OK) this.step();
    });
  }
}

/**
 * Filters `holds`, a bit set of reasons to block automatic splits, to those that are not in the log
 * yet and still matter.
 */
function unrecorded({ store }: Meta, holds: number): number {
  if (holds === 0) return 0;
  const { autoSplit, splitHolds } = store.settings();
  if (autoSplit === 'on' || !hasOneShard(store.groups())) return 0;
  return holds & ~splitHolds & settingRules.splitHolds.max;
}

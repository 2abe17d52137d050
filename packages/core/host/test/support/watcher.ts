/** A client that watches like the SDK: on any node, resuming on another from its last position. */
import {
  type Change,
  type Code,
  decodeWatchPart,
  type GapReason,
  type GroupPosition,
  type Origin,
  type WatchPart,
  type WatchQuery,
} from '@cashe/codec';
import { anonymous } from '../../../../server/test/support/origins.js';
import { Quotas } from '../../src/access/quotas.js';
import { SlotHistory } from '../../src/watch/slot-history.js';
import { createWatch } from '../../src/watch/values-watch.js';
import type { HostCluster } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

const UNSENT_BYTES_MAX = 8 * 1024 * 1024;

export class Watcher {
  readonly changes: Change[] = [];
  readonly gaps: GapReason[] = [];
  readonly ends: { readonly code: Code; readonly message: string }[] = [];
  /** When the last response arrived, with or without changes. */
  receivedAtMs = 0;
  parts = 0;
  /** While true, responses are recorded but not acknowledged, so the watch sees a slow reader. */
  isHeld = false;
  /** How long the watcher takes to accept a response. */
  acceptMs = 0;
  /** Holds only the next response that has a change of this key. */
  heldKey: string | undefined;
  /** The quota on unsent output, which watchers may share. */
  unsent: Quotas = new Quotas('untakenBytes', () => UNSENT_BYTES_MAX);
  onPart: ((part: WatchPart) => void) | undefined;
  readonly #positions = new Map<number, GroupPosition>();
  #begun: readonly GroupPosition[] = [];
  readonly #held: (() => void)[] = [];
  readonly #sim: HostCluster;
  readonly #origin: Origin;
  readonly #query: Omit<WatchQuery, 'positions'>;
  #watch: ReturnType<typeof createWatch> | undefined;

  constructor(
    sim: HostCluster,
    query: Partial<Omit<WatchQuery, 'positions'>> = {},
    origin: Origin = anonymous,
  ) {
    this.#sim = sim;
    this.#query = { prefix: '', previousValues: false, ...query };
    this.#origin = origin;
  }

  get positions(): readonly GroupPosition[] {
    return [...this.#positions.values()];
  }

  get texts(): string[] {
    return this.changes.map(({ key, kind, value }) => {
      const name = `${kind} ${Buffer.from(key).toString()}`;
      return kind === 'set' ? `${name}=${Buffer.from(value).toString()}` : name;
    });
  }

  /** Starts or resumes the watch on the node. Resolves when the first response arrives. */
  async at(node: SimNode): Promise<void> {
    const { parts } = this;
    this.start(node);
    await this.#sim.time.until(() => this.parts > parts, 5_000, 'the beginning of a watch');
  }

  start(node: SimNode): void {
    this.stop();
    const { time } = this.#sim;
    const watch = createWatch(
      {
        clock: { nowMs: () => time.nowMs, wallMs: () => time.nowMs },
        scheduler: {
          defer: (run) => void time.at(time.nowMs, run),
          after: (ms, run) => time.at(time.nowMs + ms, run),
          every: () => {
            throw new Error('a watch needs no ticks');
          },
        },
        groupsWith: (slot) => node.calls?.groupsWith(slot) ?? [],
        keyGroups: () => node.calls?.hello?.()?.keyGroups,
        slotHistory: () => node.calls?.slotHistory() ?? SlotHistory.unsplit(),
        onTopology: (listener) => node.calls?.onTopology(listener) ?? (() => undefined),
        unsent: this.unsent,
        readOp: (op, done) => node.calls.readOp(op, done),
        read: (batch, origin, done) => {
          // A crashed node never responds.
          if (node.calls !== undefined) node.calls.read(batch, origin, done);
        },
      },
      { ...this.#query, positions: this.positions },
      this.#origin,
      {
        send: (part, taken) => {
          const known = this.changes.length;
          if (watch !== this.#watch) return taken();
          this.#take(part);
          const hasKey =
            this.heldKey !== undefined &&
            this.texts.slice(known).some((text) => text.includes(` ${this.heldKey}=`));
          if (hasKey) this.heldKey = undefined;
          if (this.isHeld || hasKey) this.#held.push(taken);
          else time.at(time.nowMs + this.acceptMs, taken);
        },
        end: (code, message) => {
          if (watch === this.#watch) this.ends.push({ code, message });
        },
      },
    );
    this.#watch = watch;
    watch.start();
  }

  /**
   * Stops the watch, discards the received changes, and rewinds to the positions where it first
   * began.
   */
  forget(): void {
    this.stop();
    this.changes.length = 0;
    this.goOnFrom(this.#begun);
  }

  goOnFrom(positions: readonly GroupPosition[]): void {
    this.stop();
    for (const position of positions) this.#positions.set(position.group, position);
  }

  stop(): void {
    this.#watch?.stop();
    this.#watch = undefined;
  }

  release(): void {
    this.isHeld = false;
    for (const taken of this.#held.splice(0)) taken();
  }

  async until(count: number): Promise<void> {
    await this.#sim.time.until(() => this.changes.length >= count, 20_000, `${count} changes`);
  }

  #take(bytes: Uint8Array): void {
    const part = decodeWatchPart(bytes);
    const { changes, gap, positions } = part;
    this.onPart?.(part);
    this.parts += 1;
    this.receivedAtMs = this.#sim.time.nowMs;
    if (gap !== undefined) this.gaps.push(gap.reason);
    this.changes.push(...changes);
    for (const position of positions) this.#positions.set(position.group, position);
    if (this.#begun.length === 0) this.#begun = this.positions;
  }
}

/**
 * Keeps half of a transaction out of a backup, whose shards are read one after another. A cut is a
 * place in the order of spans, and each shard's snapshot must have exactly the spans before it. A
 * shard that is about to prepare a later span therefore starts its snapshot ahead of the request.
 *
 * Prepare requests name the cuts of the last CUT_MS. The early snapshot starts even beside another
 * shard's, and its file stays open until the backup asks for it. If that fails, or the leader
 * changes meanwhile, the backup starts over.
 */
import { compareSpans, type SpanId } from '@cashe/codec';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { SnapshotReader } from '../storage-ports.js';
import type { Snapshots } from './snapshots.js';

type Context = Pick<ReplicaContext, 'clock'>;

/** How many backups may run at once, and how long a snapshot is kept for one. */
export const CUTS_MAX = 4;
export const CUT_MS = 3_600_000;
/** Transactions wait this long for a snapshot to start. Then the backup has to start over. */
const START_MS_MAX = 400;

/** Without a reader or an error, the shard has passed the cut and has no snapshot of it. */
type Opened = (error: Error | undefined, reader: SnapshotReader | undefined) => void;

interface Pin {
  readonly cut: SpanId;
  readonly sinceMs: number;
  /** The snapshot must cover `firstIndex`, and no more than `lastIndex` once the cut is passed. */
  firstIndex?: number;
  lastIndex?: number;
  startByMs?: number;
  cancel?: () => void;
  result?: Parameters<Opened> | undefined;
  done?: Opened | undefined;
  isOver?: boolean;
}

export class BackupCuts {
  readonly #replica: ReplicaView;
  readonly #context: Context;
  readonly #snapshots: Snapshots;
  #pins: Pin[] = [];

  constructor(replica: ReplicaView, context: Context, snapshots: Snapshots) {
    this.#replica = replica;
    this.#context = context;
    this.#snapshots = snapshots;
  }

  /** Call this after a read barrier. Returns a function that cancels the request. */
  open(cut: SpanId, done: Opened): () => void {
    const known = this.#pinOf(cut);
    const pin = known === undefined || known.isOver || known.done ? this.#add(cut) : known;
    pin.done = done;
    this.#advance(pin);
    return () => {
      pin.done = undefined;
    };
  }

  /** Called before a span is prepared. Returns false while a snapshot has yet to start. */
  mayPass(cuts: readonly SpanId[]): boolean {
    const nowMs = this.#context.clock.nowMs();
    const { appliedIndex } = this.#replica.store;
    return cuts.every((cut) => {
      if (!this.#isBefore(cut)) return true;
      const pin = this.#pinOf(cut) ?? this.#add(cut);
      this.#advance(pin);
      pin.lastIndex = appliedIndex;
      pin.startByMs ??= nowMs + START_MS_MAX;
      if (pin.isOver || nowMs >= pin.startByMs) return true;
      return this.#snapshots.takeNow(pin.firstIndex ?? appliedIndex);
    });
  }

  tick(nowMs: number): void {
    if (this.#pins.length === 0) return;
    for (const pin of this.#pins) this.#advance(pin);
    this.#keep(({ sinceMs }) => nowMs - sinceMs < CUT_MS);
  }

  /** A leader that was deposed without knowing it may have pinned an outdated state. */
  abandon(): void {
    this.#keep(({ done, firstIndex }) => done !== undefined && firstIndex !== undefined);
  }

  #isBefore(cut: SpanId): boolean {
    return compareSpans(this.#replica.store.spans.latest, cut) < 0;
  }

  #pinOf(cut: SpanId): Pin | undefined {
    return this.#pins.findLast((pin) => compareSpans(pin.cut, cut) === 0);
  }

  #add(cut: SpanId): Pin {
    const pin = { cut, sinceMs: this.#context.clock.nowMs() };
    const kept = this.#pins.slice(-2 * CUTS_MAX);
    this.#keep((one) => kept.includes(one));
    this.#pins.push(pin);
    return pin;
  }

  #advance(pin: Pin): void {
    const { appliedIndex, spans } = this.#replica.store;
    if (pin.isOver) return;
    if (pin.firstIndex === undefined && !this.#isBefore(pin.cut)) this.#end(pin);
    else if (pin.firstIndex === undefined && spans.prepared === undefined) {
      pin.firstIndex = appliedIndex;
      pin.cancel = this.#snapshots.whenCovers(appliedIndex, (...result) => {
        pin.result = result;
        const isLate = !this.#isBefore(pin.cut) && this.#snapshots.index > (pin.lastIndex ?? 0);
        if (isLate || pin.isOver) this.#end(pin);
        else this.#advance(pin);
      });
    } else if (pin.result !== undefined && pin.done !== undefined) {
      const { done, result } = pin;
      Object.assign(pin, { done: undefined, result: undefined, isOver: true });
      done(...result);
    }
  }

  #keep(isKept: (pin: Pin) => boolean): void {
    const dropped = this.#pins.filter((pin) => !isKept(pin));
    this.#pins = this.#pins.filter(isKept);
    for (const pin of dropped) this.#end(pin);
  }

  #end(pin: Pin): void {
    const { cancel, done, result } = pin;
    Object.assign(pin, { done: undefined, result: undefined, isOver: true });
    cancel?.();
    result?.[1]?.close(() => undefined);
    done?.(undefined, undefined);
  }
}

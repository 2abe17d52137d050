/**
 * Serves a watch that begins with the current values, by mixing the pages of a scan into the stream
 * of a plain watch.
 *
 * A page is newer than the stream, so it waits until the watcher has every change that was
 * committed when it was read. The keys of those changes are taken out of it. Each remaining value
 * is then the key's state at the watcher's position, on whichever node the watch resumes.
 */
import {
  binaryOf,
  type Change,
  Code,
  changeBytes,
  changeOfValue,
  decodeScanPage,
  decodeWatchPart,
  encodeWatchPart,
  hasAllValues,
  type Op,
  type Origin,
  opFor,
  type ReadResult,
  textAt,
  utf8Bytes,
  valuesPosition,
  type WatchPhase,
  type WatchQuery,
  withoutValuesPosition,
  writeUtf8,
} from '@cashe/codec';
import { Watch, type WatchPorts, type WatchSink } from './watch.js';

export interface ValuesWatchPorts extends WatchPorts {
  /** Runs a linearizable get or scan across all shards, with the watcher's permissions. */
  readOp(op: Op, done: (result: ReadResult | Error) => void): void;
  /** Default: the limit of a scan. */
  readonly pageKeysMax?: number | undefined;
}

/** A page that has been read, and counts as unsent output. */
interface Page {
  /** By key, as binary text. */
  readonly values: Map<string, Change>;
  readonly cursor: string | undefined;
  readonly bytes: number;
}

/** The wait before a page is read again, after a failure or for lack of memory. */
const RETRY_MS = 200;
/** The watch ends when this many reads in a row have failed. */
const FAILURES_MAX = 4;

export function createWatch(
  ports: ValuesWatchPorts,
  query: WatchQuery,
  origin: Origin,
  sink: WatchSink,
): Pick<Watch, 'start' | 'stop'> {
  return new (query.currentValues ? ValuesWatch : Watch)(ports, query, origin, sink);
}

class ValuesWatch {
  readonly #ports: ValuesWatchPorts;
  readonly #query: WatchQuery;
  readonly #origin: Origin;
  readonly #sink: WatchSink;
  readonly #watch: Watch;
  /** The phase of the next response. */
  #phase: Exclude<WatchPhase, 'complete'>;
  /** Where the next page starts. */
  #cursor = '';
  #page: Page | undefined;
  /** Counts how often the values have begun, so that a page from before a gap is not sent. */
  #round = 0;
  /**
   * Present during a read: the responses that wait for it, because they may outdate its page. Each
   * shard has at most one response with changes in flight.
   */
  #held: [part: Uint8Array, taken: () => void][] | undefined;
  /** Whether a page is on its way, from its read until the watcher has accepted it. */
  #isBusy = true;
  #failures = 0;
  #isOver = false;

  constructor(ports: ValuesWatchPorts, query: WatchQuery, origin: Origin, sink: WatchSink) {
    this.#ports = ports;
    this.#query = query;
    this.#origin = origin;
    this.#sink = sink;
    this.#phase = hasAllValues(query.positions) ? 'changes' : 'begin';
    const unsent: WatchPorts['unsent'] = {
      take: (_, bytes) => {
        const isTaken = ports.unsent.take(origin, bytes);
        // The page waits for these changes, so it must not keep the memory that they need.
        if (!isTaken) this.#dropPage();
        return isTaken;
      },
      give: (_, bytes) => ports.unsent.give(origin, bytes),
    };
    const positions = withoutValuesPosition(query.positions);
    this.#watch = new Watch({ ...ports, unsent }, { ...query, positions }, origin, {
      send: (part, taken) => this.#forward(part, taken),
      established: () => this.#next(),
      end: (code, message) => this.#end(code, message),
    });
  }

  start(): void {
    this.#watch.start();
  }

  stop(): void {
    this.#isOver = true;
    this.#watch.stop();
    this.#dropPage();
    this.#releaseHeld();
  }

  #end(code: Code, message: string): void {
    this.stop();
    this.#sink.end(code, message);
  }

  #forward(part: Uint8Array, taken: () => void): void {
    if (this.#isOver) taken();
    else if (this.#held !== undefined) this.#held.push([part, taken]);
    else {
      const { changes, gap } = decodeWatchPart(part);
      for (const { key } of this.#page ? changes : []) this.#page?.values.delete(idOf(key));
      if (gap !== undefined || this.#phase === 'begin') this.#begin(part, taken);
      else this.#sink.send(withPhase(part, this.#phase, changes.length > 0), taken);
    }
  }

  #releaseHeld(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const [part, taken] of held) this.#forward(part, taken);
  }

  #begin(part: Uint8Array, taken: () => void): void {
    this.#phase = 'values';
    this.#cursor = this.#query.start ?? '';
    this.#round += 1;
    this.#dropPage();
    this.#sink.send(withPhase(part, 'begin'), taken);
    if (!this.#isBusy) this.#next();
  }

  /** Reads the next page, if there is one. */
  #next(): void {
    this.#isBusy = this.#phase === 'values' && !this.#isOver;
    if (!this.#isBusy) return;
    const op = this.#nextOp();
    this.#held = [];
    this.#ports.readOp(op, (result) => {
      if (this.#isOver) return;
      if (result instanceof Error) this.#onFailure(result);
      else this.#onPage(this.#pageOf(op, result));
    });
  }

  #nextOp(): Op {
    const { end, isKey, keysOnly, prefix } = this.#query;
    // A scan involves all shards and their ordered index, but `get` fails on a collection.
    if (isKey && this.#failures === 0) return opFor.get(prefix);
    const limit = isKey ? 1 : this.#ports.pageKeysMax;
    return opFor.scan(prefix, { start: this.#cursor, end, keysOnly, limit, collections: true });
  }

  #pageOf(op: Op, result: ReadResult): Page {
    const key = new Uint8Array(utf8Bytes(op.key));
    writeUtf8(op.key, key, 0);
    const { cursor, keys } =
      op.kind === 'scan'
        ? decodeScanPage(result.value)
        : { keys: result.found ? [{ ...result, key }] : [], cursor: undefined };
    const { isKey } = this.#query;
    const values = new Map<string, Change>();
    let bytes = 0;
    for (const one of keys) {
      if (isKey && one.key.length > key.length) continue;
      const change = changeOfValue(one);
      values.set(idOf(one.key), change);
      bytes += changeBytes(change);
    }
    // A single key comes first in its prefix, so a longer cursor has passed it.
    const isLast = cursor === undefined || (isKey && cursor.length > key.length);
    return { values, bytes, cursor: isLast ? undefined : textAt(cursor, 0, cursor.length) };
  }

  #onFailure({ message }: Error): void {
    this.#failures += 1;
    if (this.#failures < FAILURES_MAX) this.#retry();
    else this.#end(Code.UNAVAILABLE, `the current values cannot be read: ${message}`);
  }

  #retry(): void {
    this.#releaseHeld();
    this.#ports.scheduler.after(RETRY_MS, () => this.#next());
  }

  #onPage(page: Page): void {
    this.#failures = 0;
    if (page.bytes > 0 && !this.#ports.unsent.take(this.#origin, page.bytes)) {
      this.#retry();
      return;
    }
    this.#page = page;
    this.#releaseHeld();
    this.#watch.catchUp(() => (this.#page === page ? this.#sendPage(page) : this.#next()));
  }

  #sendPage({ bytes, cursor, values }: Page): void {
    const round = this.#round;
    this.#page = undefined;
    this.#cursor = cursor ?? '';
    const taken = (): void => {
      this.#give(bytes);
      if (cursor === undefined && round === this.#round && !this.#isOver) {
        this.#phase = 'changes';
        this.#sink.send(withPhase(nothing, 'complete'), () => undefined);
      }
      this.#next();
    };
    const part = { changes: [...values.values()], positions: [], gap: undefined };
    if (values.size === 0) taken();
    else this.#sink.send(encodeWatchPart({ ...part, phase: 'values' }), taken);
  }

  #dropPage(): void {
    const page = this.#page;
    this.#page = undefined;
    // A callback refers to the page until the watcher has caught up.
    page?.values.clear();
    this.#give(page?.bytes ?? 0);
  }

  #give(bytes: number): void {
    if (bytes > 0) this.#ports.unsent.give(this.#origin, bytes);
  }
}

const nothing: Uint8Array = new Uint8Array(0);

function idOf(key: Uint8Array): string {
  return binaryOf(key, 0, key.length);
}

/**
 * Concatenated protobuf messages are merged, so the response need not be encoded again. A response
 * with changes keeps the position of their group as its only one.
 */
function withPhase(part: Uint8Array, phase: WatchPhase, hasChanges = false): Uint8Array {
  const isComplete = phase === 'complete' || phase === 'changes';
  const positions = hasChanges ? [] : [valuesPosition(isComplete)];
  const added = encodeWatchPart({ changes: [], positions, gap: undefined, phase });
  const joined = new Uint8Array(part.length + added.length);
  joined.set(part);
  joined.set(added, part.length);
  return joined;
}

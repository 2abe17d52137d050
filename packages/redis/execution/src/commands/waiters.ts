/**
 * The leader's queues of blocked clients. A waiter long-polls until its command is worth trying
 * again, and then sends that command like any other. Nothing here is logged, and the leader never
 * pops on a waiter's behalf. See docs/internals/commands.md#blocking-commands.
 *
 * A command with keys in several shards has a waiter in each. Each attempt is a transaction across
 * shards, so `BLPOP a b` still prefers `a` to `b`.
 */
import {
  type Bytes,
  Code,
  CodecError,
  type CommandWait,
  type DecodedOp,
  databaseOfStored,
  decodeCommandWait,
  encodeCommandWait,
  keyOfStored,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type StoredValue,
  storedKeyOf,
  type ValueType,
} from '@cashe/codec';
import { takeableCount } from '@cashe/commands';
import type { KeyChangeListener } from '@cashe/host/executor';
import { Quotas } from '@cashe/host/quotas';

/** The long poll of a blocked client (BLPOP, XREAD and the like), which arrives as a read batch. */
interface Poll {
  readonly batch: ReadBatch;
  readonly origin: Origin;
  readonly ops: readonly (Pick<DecodedOp, 'value'> | undefined)[];
  readonly deadlineMs: number;
  readonly done: (response: ReadResponse) => void;
}

interface WaiterPorts {
  nowMs(): number;
  leads(): boolean;
  /** Whether this group owns the key's slot. `key` does not include the database number. */
  owns(key: Bytes, database: number): boolean;
  /** Changes when slots or key groups do. */
  layout(): Bytes;
  mayRead(origin: Origin, key: Bytes): boolean;
  lookup(storedKey: Bytes): StoredValue | undefined;
  /** Starts or stops the calls of `keyChanged`. */
  listen(isWanted: boolean): void;
  /** Limit on the total number of keys that blocked clients wait for. */
  readonly keysMax: number;
}

/**
 * The clients that wait for the same thing: a key of one type, or one consumer group of a stream.
 */
export interface KeyQueue {
  readonly storedKey: Bytes;
  readonly type: ValueType;
  readonly group: Bytes | undefined;
  /** Waiters that take elements, in arrival order. */
  readonly consumers: Set<Waiter>;
  readonly readers: Set<Waiter>;
  /**
   * How many of the key's elements are reserved for clients that were woken but have yet to pop.
   */
  reserved: number;
  /** Since when other clients' commands have waited for a woken client that has not popped. */
  heldSinceMs: number | undefined;
}

interface Waiter {
  readonly name: string;
  origin: Origin;
  /** Until it has, `origin` is that of its attempt, which may be a proxy session's. */
  hasPolled: boolean;
  readonly consumes: boolean;
  readonly queues: readonly KeyQueue[];
  poll: Poll | undefined;
  /** When the poll ends or, between polls, when the waiter is forgotten. */
  untilMs: number;
  /** The queue of the key in which an element is reserved for this client, if any. */
  reservedIn: KeyQueue | undefined;
  /** On the clock of `graceNowMs`, like `heldSinceMs`. */
  reservedUntilMs: number;
  /**
   * Set once a woken client has popped or missed its deadline. Wake-ups skip the waiter until it
   * polls again.
   */
  isAbsent: boolean;
  /** For a waiter that only reads (XREAD): a key may have changed since its last wake-up. */
  isStale: boolean;
}

const WAIT_MS_MAX = 30_000;
/**
 * How long an element stays reserved for a woken client that neither stops waiting nor polls again.
 * After that it is offered to the next client.
 */
export const GRACE_MS = 500;
/** How long a blocked client keeps its place in the queue between two long polls. */
export const PLACE_KEPT_MS = 10_000;
const CHECK_MS = 100;
/** A longer time between two ticks means that the node was paused or stalled. */
const TICK_GAP_MS_MAX = 100;
const NOT_LEADER = 'this node does not lead the shard';
const MOVED = 'the key belongs to another shard';
const EMPTY: Uint8Array = new Uint8Array(0);

export class Waiters {
  readonly #ports: WaiterPorts;
  readonly #quotas: Quotas;
  readonly #waiters = new Map<string, Waiter>();
  /** By key, and then by `nameOf`. */
  readonly #queues = new Map<Bytes, Map<string, KeyQueue>>();
  readonly #changed = new Set<KeyQueue>();
  #checkedMs = 0;
  #layout: Bytes = '';
  #tickedMs = Number.POSITIVE_INFINITY;
  #stalledMs = 0;

  constructor(ports: WaiterPorts) {
    this.#ports = ports;
    this.#quotas = new Quotas('waitedKeys', () => ports.keysMax);
  }

  /** Whether commands must be checked against `Reservations`. */
  get holdsElements(): boolean {
    return this.#waiters.size > 0;
  }

  /** The clock of grace periods. It stands still while this node could not have served a pop. */
  graceNowMs(): number {
    return Math.min(this.#ports.nowMs(), this.#tickedMs + TICK_GAP_MS_MAX) - this.#stalledMs;
  }

  isAwaited(storedKey: Bytes): boolean {
    return this.#queues.has(storedKey);
  }

  queuesOf(storedKey: Bytes): Iterable<KeyQueue> {
    return this.#queues.get(storedKey)?.values() ?? [];
  }

  /** Returns the waiter if an element is reserved for it. */
  woken({ principal }: Origin, id: Bytes): Pick<Waiter, 'isAbsent'> | undefined {
    const waiter = this.#waiters.get(`${principal} ${id}`);
    return waiter?.reservedIn === undefined ? undefined : waiter;
  }

  /** Counts what the store holds for the queue. Undefined if its consumer group is gone. */
  takeable({ storedKey, type, group }: KeyQueue): number | undefined {
    return takeableCount(this.#ports.lookup(storedKey), type, group);
  }

  /**
   * Queues a consumer whose attempt has found nothing, because its poll follows only after that
   * attempt's commit. Returns its queues, or none if its poll will be rejected.
   */
  foundNothing(origin: Origin, given: CommandWait): readonly KeyQueue[] {
    // Decoding checks the limits of a wait, and detaches its strings from the request.
    const wait = waitOf({ ops: [{ value: encodeCommandWait(given) }] });
    if (typeof wait === 'string') return [];
    const name = `${origin.principal} ${wait.id}`;
    const waiter = this.#waiters.get(name) ?? this.#add(name, origin, wait);
    if (waiter === undefined) return [];
    waiter.isAbsent = false;
    if (waiter.poll === undefined) waiter.untilMs = this.#ports.nowMs() + PLACE_KEPT_MS;
    return waiter.queues;
  }

  /** Handles a blocked client's long poll. */
  read(read: Poll): void {
    const wait = waitOf(read);
    if (typeof wait === 'string') {
      reject(read, Code.INVALID_ARGUMENT, wait);
      return;
    }
    const name = `${read.origin.principal} ${wait.id}`;
    const known = this.#waiters.get(name);
    // A new poll replaces the client's previous one, so end that one if it is still open.
    if (known !== undefined) this.#respond(known, false);
    const rejection = this.#rejectionOf(read.origin, wait);
    if (rejection !== undefined || wait.keys.length === 0) {
      if (known !== undefined) this.#remove(known);
      if (rejection === undefined) respond(read, false);
      else reject(read, ...rejection);
      return;
    }
    const waiter =
      known === undefined ? this.#add(name, read.origin, wait) : this.#claim(known, read.origin);
    if (waiter === undefined) {
      reject(read, Code.RESOURCE_EXHAUSTED, this.#quotas.rejection);
      return;
    }
    const waitMs = Math.min(wait.waitMs, WAIT_MS_MAX);
    waiter.poll = read;
    waiter.hasPolled = true;
    waiter.untilMs = Math.min(this.#ports.nowMs() + waitMs, read.deadlineMs);
    waiter.isAbsent = false;
    // Check the keys now, because they may have been written since the client last tried its
    // command.
    if (waiter.consumes) this.#release(waiter);
    else if (waiter.isStale) this.#wakeReader(waiter);
  }

  /**
   * Notes a changed key or a flush. This is called in the middle of applying an entry, so waiters
   * are woken later, in `applied`.
   */
  readonly keyChanged: KeyChangeListener = (kind, storedKey) => {
    for (const key of kind === 'flush' ? this.#queues.keys() : [storedKey]) {
      const queues = this.#queues.get(key);
      if (queues !== undefined) for (const queue of queues.values()) this.#changed.add(queue);
    }
  };

  awaits(storedKey: Bytes): boolean {
    return this.#queues.has(storedKey);
  }

  applied(): void {
    if (this.#changed.size === 0) return;
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const queue of changed) {
      this.#wakeConsumers(queue);
      if (queue.readers.size === 0 || !this.#exists(queue)) continue;
      for (const reader of [...queue.readers]) this.#wakeReader(reader);
    }
  }

  tick(nowMs: number): void {
    this.#stalledMs += Math.max(0, nowMs - this.#tickedMs - TICK_GAP_MS_MAX);
    this.#tickedMs = nowMs;
    if (this.#waiters.size === 0 || nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    const graceNowMs = this.graceNowMs();
    const late: Waiter[] = [];
    const layout = this.#ports.layout();
    const hasMoved = layout !== this.#layout;
    this.#layout = layout;
    for (const waiter of this.#waiters.values()) {
      if (hasMoved && !waiter.queues.every((queue) => this.#owns(queue))) {
        this.#fail(waiter, Code.WRONG_GROUP, MOVED);
      } else if (nowMs >= waiter.untilMs) {
        if (waiter.poll === undefined) this.#remove(waiter);
        else this.#respond(waiter, false);
      } else if (waiter.reservedIn !== undefined && graceNowMs >= waiter.reservedUntilMs) {
        late.push(waiter);
      }
    }
    if (late.length > 0) this.#skipLate(late);
  }

  /**
   * Offers the elements of late waiters to others. The other waiters of their connections are
   * skipped too until they poll again, or a hung SDK client would delay an element once per waiter.
   */
  #skipLate(late: readonly Waiter[]): void {
    const addresses = new Set(late.map(({ origin }) => origin.address));
    addresses.delete('');
    const fellows = [...this.#waiters.values()].filter(({ origin, consumes, reservedIn }) => {
      return consumes && reservedIn === undefined && addresses.has(origin.address);
    });
    for (const waiter of [...late, ...fellows]) waiter.isAbsent = true;
    for (const waiter of late) this.#unreserve(waiter);
    for (const queue of new Set(late.flatMap(({ queues }) => queues))) this.#wakeConsumers(queue);
    for (const waiter of fellows) this.#respond(waiter, false);
  }

  /** Ends all polls, because the replica no longer leads. The waiters go to the next leader. */
  abandon(): void {
    const waiters = [...this.#waiters.values()];
    for (const { queues } of waiters) for (const { consumers } of queues) consumers.clear();
    for (const waiter of waiters) this.#fail(waiter, Code.NOT_LEADER, NOT_LEADER);
  }

  #rejectionOf(origin: Origin, { database, keys }: CommandWait): [Code, string] | undefined {
    const ports = this.#ports;
    if (!ports.leads()) return [Code.NOT_LEADER, NOT_LEADER];
    if (!keys.every((key) => ports.mayRead(origin, key))) {
      return [Code.PERMISSION_DENIED, `${origin.principal} needs read on the keys it waits for`];
    }
    return keys.every((key) => ports.owns(key, database)) ? undefined : [Code.WRONG_GROUP, MOVED];
  }

  #add(name: string, origin: Origin, wait: CommandWait): Waiter | undefined {
    const { database, consumes } = wait;
    const keys = [...new Set(wait.keys)];
    if (!this.#quotas.take(origin, keys.length)) return undefined;
    const queues = keys.map((key) => this.#queueOf(storedKeyOf(database, key), wait));
    const waiter: Waiter = {
      name,
      origin,
      hasPolled: false,
      consumes,
      queues,
      poll: undefined,
      untilMs: 0,
      reservedIn: undefined,
      reservedUntilMs: 0,
      isAbsent: false,
      // The leader does not know which stream entries a new XREAD client has seen. So if the stream
      // exists, it wakes the client once to let it check.
      isStale: !consumes && queues.some((queue) => this.#exists(queue)),
    };
    for (const queue of queues) (consumes ? queue.consumers : queue.readers).add(waiter);
    this.#waiters.set(name, waiter);
    this.#ports.listen(true);
    return waiter;
  }

  /** Moves a waiter to the quota of its first poll's client, or removes it if that is used up. */
  #claim(waiter: Waiter, origin: Origin): Waiter | undefined {
    if (waiter.hasPolled) return waiter;
    this.#quotas.give(waiter.origin, waiter.queues.length);
    waiter.origin = origin;
    if (this.#quotas.take(origin, waiter.queues.length)) return waiter;
    this.#waiters.delete(waiter.name);
    this.#dequeue(waiter);
    return undefined;
  }

  #queueOf(storedKey: Bytes, { type, group }: CommandWait): KeyQueue {
    const queues = this.#queues.get(storedKey) ?? new Map<string, KeyQueue>();
    const name = nameOf({ type, group });
    const queue = queues.get(name) ?? {
      storedKey,
      type,
      group,
      consumers: new Set(),
      readers: new Set(),
      reserved: 0,
      heldSinceMs: undefined,
    };
    this.#queues.set(storedKey, queues.set(name, queue));
    return queue;
  }

  #owns({ storedKey }: KeyQueue): boolean {
    return this.#ports.owns(keyOfStored(storedKey), databaseOfStored(storedKey));
  }

  #exists({ storedKey, type }: KeyQueue): boolean {
    return this.#ports.lookup(storedKey)?.type === type;
  }

  #remove(waiter: Waiter): void {
    if (!this.#waiters.delete(waiter.name)) return;
    this.#quotas.give(waiter.origin, waiter.queues.length);
    this.#dequeue(waiter);
  }

  #dequeue(waiter: Waiter): void {
    for (const queue of waiter.queues) {
      const { storedKey, consumers, readers } = queue;
      consumers.delete(waiter);
      readers.delete(waiter);
      if (consumers.size + readers.size > 0) continue;
      const queues = this.#queues.get(storedKey);
      queues?.delete(nameOf(queue));
      if (queues?.size === 0) this.#queues.delete(storedKey);
    }
    if (this.#waiters.size === 0) this.#ports.listen(false);
    if (waiter.reservedIn !== undefined) this.#release(waiter);
  }

  /**
   * Frees the element reserved for this client, then wakes the clients that wait for its keys, in
   * arrival order.
   */
  #release(waiter: Waiter): void {
    this.#unreserve(waiter);
    for (const queue of waiter.queues) this.#wakeConsumers(queue);
  }

  #unreserve(waiter: Waiter): void {
    if (waiter.reservedIn !== undefined) waiter.reservedIn.reserved--;
    waiter.reservedIn = undefined;
  }

  #wakeConsumers(queue: KeyQueue): void {
    if (queue.consumers.size === 0) return;
    // If a consumer group is gone, all its clients are woken to get their error.
    const count = this.takeable(queue) ?? Number.POSITIVE_INFINITY;
    if (count === 0) queue.heldSinceMs = undefined;
    for (const waiter of queue.consumers) {
      if (queue.reserved >= Math.min(count, queue.consumers.size)) return;
      if (waiter.isAbsent || waiter.reservedIn !== undefined) continue;
      // An element is reserved even for a client that is between two polls, so that it keeps its
      // place in the queue.
      queue.reserved++;
      waiter.reservedIn = queue;
      waiter.reservedUntilMs = this.graceNowMs() + GRACE_MS;
      this.#respond(waiter, true);
    }
  }

  #wakeReader(reader: Waiter): void {
    reader.isStale = reader.poll === undefined;
    this.#respond(reader, true);
  }

  #respond(waiter: Waiter, isReady: boolean): void {
    const { poll } = waiter;
    if (poll === undefined) return;
    waiter.poll = undefined;
    waiter.untilMs = this.#ports.nowMs() + PLACE_KEPT_MS;
    respond(poll, isReady, isReady && waiter.consumes);
  }

  #fail(waiter: Waiter, code: Code, message: string): void {
    const { poll } = waiter;
    waiter.poll = undefined;
    this.#remove(waiter);
    if (poll !== undefined) reject(poll, code, message);
  }
}

function nameOf({ type, group }: Pick<KeyQueue, 'type' | 'group'>): string {
  return group === undefined ? type : `${type} ${group}`;
}

/** Decodes the blocked client's request from the batch, or returns an error message. */
function waitOf({ ops }: Pick<Poll, 'ops'>): CommandWait | string {
  const [op] = ops;
  if (op === undefined || ops.length > 1) return 'a wait must be the only op in its batch';
  try {
    return decodeCommandWait(op.value);
  } catch (error) {
    if (error instanceof CodecError) return error.message;
    throw error;
  }
}

function responseTo({ transmission }: ReadBatch, code: Code, message: string): ReadResponse {
  return { kind: 'read', transmission, code, message, revision: 0, ageMs: 0, results: [] };
}

function reject({ batch, done }: Poll, code: Code, message: string): void {
  done(responseTo(batch, code, message));
}

function respond({ batch, done }: Poll, found: boolean, wantsName: boolean = false): void {
  const result = {
    found,
    value: wantsName ? Uint8Array.of(1) : EMPTY,
    revision: 0,
    version: 0,
    ttlMs: undefined,
    code: Code.UNSPECIFIED,
    message: '',
  };
  done({ ...responseTo(batch, Code.OK, ''), results: [result] });
}

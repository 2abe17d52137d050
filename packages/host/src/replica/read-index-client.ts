/**
 * A follower's side of a forwarded ReadIndex: requests read indexes from the leader, and reports
 * the keys that reads have found. See docs/internals/reads.md#reads-on-followers.
 */
import { type Bytes, binaryOf } from '@cashe/codec';
import type { LogIndex } from '@cashe/raft';
import type { RecencyHints } from '@cashe/store';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { ReadIndexResponse } from '../read-index-messages.js';
import { latestWithin } from './leader-stamp.js';

type Owner = ReplicaView<'commitEntry', 'keysRead'>;

type Context = Pick<ReplicaContext, 'clock' | 'random' | 'send' | 'wake'>;

/** A request that has had no response for this long may be lost, and is followed by another. */
const RESEND_MS = 100;
/** Recency hints wait this long for a message that is sent anyway, and then get their own. */
const HINT_DELAY_MS = 100;
/** Limit on the hints in one message, which shares its queue with heartbeat responses. */
const HINT_BYTES_MAX = 64 * 1024;
const FIRST_ID_MAX = 2 ** 52;
const none: readonly Bytes[] = Object.freeze([]);

export class ReadIndexClient {
  readonly #replica: Owner;
  readonly #context: Context;
  readonly #hints: RecencyHints;
  /** The requests in `(#respondedId, #lastId]` are in flight. */
  #lastId = 0;
  #respondedId = 0;
  #sentMs = 0;
  /** When the leader was last asked to log its time, until a response shows that it has. */
  #logTime: { readonly id: number; readonly sentMs: number } | undefined;
  /** When the oldest unsent recency hint was noticed, or 0. */
  #hintsSinceMs = 0;
  /** The read indexes that the local log has not committed yet, in ascending order. */
  #uncommitted: LogIndex[] = [];

  constructor(replica: Owner, context: Context, hints: RecencyHints) {
    this.#replica = replica;
    this.#context = context;
    this.#hints = hints;
  }

  /** Sends a request and returns its id. Its response covers all reads that have arrived. */
  request(logTimeMs = 0): number {
    if (this.#lastId === 0) {
      // The leader may still respond to a request from before this process started. With a random
      // first id, that response matches no request of this process.
      this.#lastId = 1 + Math.floor(this.#context.random() * FIRST_ID_MAX);
      this.#respondedId = this.#lastId;
    }
    this.#sentMs = this.#context.clock.nowMs();
    this.#send(++this.#lastId, logTimeMs);
    return this.#lastId;
  }

  /** Asks the leader to log a cluster time of at least `timeMs`, unless a request is in flight. */
  requestLogTime(timeMs: number): void {
    const nowMs = this.#context.clock.nowMs();
    if (this.#logTime !== undefined && nowMs - this.#logTime.sentMs < RESEND_MS) return;
    if (this.#uncommitted.length > 0) return;
    this.#logTime = { id: this.request(timeMs), sentMs: nowMs };
    this.#context.wake();
  }

  /** Returns whether the response confirms the reads of its request and of all earlier ones. */
  accept({ id, index, term }: ReadIndexResponse): boolean {
    if (term !== this.#replica.term || id > this.#lastId) return false;
    const isLogTime = id === this.#logTime?.id;
    if (isLogTime) this.#logTime = undefined;
    else if (id <= this.#respondedId) return false;
    this.#respondedId = Math.max(this.#respondedId, id);
    if (index > (this.#uncommitted.at(-1) ?? 0)) this.#uncommitted.push(index);
    return true;
  }

  /**
   * Commits the read indexes whose entries have arrived. Otherwise their reads would wait for the
   * leader's next message, which may be a heartbeat interval away.
   */
  commit(): void {
    const { raft, term } = this.#replica;
    const indexes = this.#uncommitted;
    while (indexes.length > 0 && raft.commitEntry(indexes[0]!, term)) indexes.shift();
  }

  tick(nowMs: number, hasUnconfirmed: boolean): void {
    if (hasUnconfirmed && nowMs - this.#sentMs >= RESEND_MS) this.request();
    if (this.#hints.isEmpty) return;
    this.#hintsSinceMs ||= nowMs;
    if (nowMs - this.#hintsSinceMs >= HINT_DELAY_MS) this.#send(0, 0);
  }

  /** Ignores the responses to all earlier requests. */
  reset(): void {
    this.#respondedId = this.#lastId;
    this.#logTime = undefined;
    this.#uncommitted = [];
  }

  /** Returns the keys that reads have found since the last call. */
  takeHints(): readonly Bytes[] {
    this.#hintsSinceMs = 0;
    if (this.#hints.isEmpty) return none;
    const keys = latestWithin(this.#replica.store.keysRead(this.#hints), HINT_BYTES_MAX);
    return keys.map(({ bytes, keyStart, keyEnd }) => binaryOf(bytes, keyStart, keyEnd));
  }

  #send(id: number, logTimeMs: number): void {
    const { group, leaderId: to, replicaId: from, term } = this.#replica;
    const recencyHints = this.takeHints();
    const kind = 'readIndexRequest';
    this.#context.send(group, { kind, from, to, term, id, logTimeMs, recencyHints });
  }
}

/**
 * The session table, which deduplicates retried batches so that writes execute exactly once.
 *
 * Take a batch with sequence s and firstOutstanding f, and a session with firstOutstanding F and
 * highest executed sequence A. Let G = max(F, f). The first matching rule applies:
 *
 *   no such session              SESSION_UNKNOWN
 *   principal is not the owner   SESSION_CONFLICT
 *   f > s or s < G               STALE: the client has already acknowledged s
 *   s <= A, same CRC             return the cached response; set F = G
 *   s <= A, different CRC        SESSION_CONFLICT
 *   s >= G + window              TOO_MANY
 *   s > max(A + 1, G)            OUT_OF_ORDER: an earlier unsettled batch is missing
 *   response cache is full       RESOURCE_EXHAUSTED
 *   otherwise                    execute and cache the response; set F = G and A = s
 *
 * Invariant: the responses for all sequences from F to A are cached. This holds for a new session
 * (F = 1, A = 0), and raising F drops responses from the front. Executing s requires s <= max(A +
 * 1, G). If s = A + 1, the cached run grows by one. If s = G > A + 1, the client has settled
 * everything below G, so the run becomes s alone. Hence G <= s <= A implies that s is cached, a
 * skipped sequence stays below F and is STALE, and no sequence executes twice.
 *
 * A rejected batch does not change its session, not even lastUsedMs or F: a conflicting batch may
 * be forged and a reordered one outdated, and the next executed batch carries the same information.
 *
 * Limits: a session is idle after sessionIdleMs of cluster time without an executed or replayed
 * batch. Only idle sessions are evicted, longest idle first, and only when space is needed; if none
 * is idle, opening a session fails. At sessionBytesMax, a batch is rejected unless its own f or the
 * eviction of idle sessions frees space. The table thus exceeds the limit by at most one response
 * and never forgets a response that a live client may still retry. Previous values may fill only
 * three quarters of the limit (plus one value), which leaves space for other writes. After
 * sessionsMax is lowered, each log entry evicts idle sessions until the limit is met. See
 * docs/internals/requests.md#exactly-once-writes.
 */
import { type BatchEnvelope, Code, keyBytesOf, type Settings } from '@cashe/codec';
import { CopyOnWriteList } from '../copy-on-write-list.js';
import { DigestSum, type Hashed } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';
import { StateMachineError } from '../error.js';
import { SESSIONS_EVICTED_PER_STEP_MAX } from '../limits.js';
import type { BatchResponse, NumberedBatch, SessionPosition, SessionWatcher } from '../types.js';
import { responseToCache } from './large-previous.js';
import { mostWithPrevious, responseBytes, SESSION_OVERHEAD_BYTES } from './response-bytes.js';
import { rejectionOf } from './results.js';
import { type CachedBatch, Session } from './session.js';

export class SessionTable {
  bytes = 0;
  readonly sum: DigestSum = new DigestSum();
  readonly list: CopyOnWriteList<Session> = new CopyOnWriteList(0);
  private readonly sessions = new Map<number, Session>();
  settings: Settings;
  /** Observes the sessions' memory use. It cannot affect replicated state. */
  private watcher: SessionWatcher | undefined = undefined;
  private readonly hash: Hash64 = new Hash64();

  constructor(settings: Settings) {
    this.settings = settings;
  }

  get size(): number {
    return this.sessions.size;
  }

  get(id: number): Session | undefined {
    return this.sessions.get(id);
  }

  position(id: number): SessionPosition | undefined {
    const session = this.sessions.get(id);
    if (session === undefined) return undefined;
    const { appliedSequence, firstOutstanding } = session;
    return { appliedSequence, firstOutstanding };
  }

  /** Reports all existing sessions to the watcher, then every change. Undefined unsubscribes. */
  watch(watcher: SessionWatcher | undefined): void {
    this.watcher = watcher;
    if (watcher === undefined) return;
    for (const session of this.sessions.values()) {
      const bytes = bytesBelow(session, session.appliedSequence + 1);
      watcher.grew(session.id, session.owner, sessionBytes(session) + bytes);
    }
  }

  /** Returns the cached bytes that are freed if the client advances firstOutstanding to `first`. */
  settledBytes(id: number, first: number): number {
    const session = this.sessions.get(id);
    return session === undefined ? 0 : bytesBelow(session, first);
  }

  /** Whether the response cache has space for this batch to return previous values. */
  hasRoomForPrevious({ firstOutstanding, session }: BatchEnvelope): boolean {
    const held = this.bytes - this.settledBytes(session, firstOutstanding);
    return held < mostWithPrevious(this.settings.sessionBytesMax);
  }

  /** Returns the sessions that could be evicted now, longest idle first. */
  idle(nowMs: number, countMax: number): readonly Session[] {
    const found: Session[] = [];
    let session = this.list.coldest();
    while (session !== undefined && found.length < countMax && this.isIdle(session, nowMs)) {
      found.push(session);
      session = this.list.liveAfter(session);
    }
    return found;
  }

  open(id: number, owner: string, nowMs: number): Code {
    const { sessionsMax, sessionBytesMax } = this.settings;
    const session = new Session(id, owner, keyBytesOf(owner));
    const bytes = sessionBytes(session);
    let evicted = 0;
    while (this.sessions.size >= sessionsMax || this.bytes + bytes > sessionBytesMax) {
      if (evicted++ === SESSIONS_EVICTED_PER_STEP_MAX) return Code.RESOURCE_EXHAUSTED;
      if (!this.evictIdle(nowMs, undefined)) return Code.RESOURCE_EXHAUSTED;
    }
    session.lastUsedMs = nowMs;
    this.sessions.set(id, session);
    this.bytes += bytes;
    this.list.append(session);
    this.sum.add(this.digestOf(session));
    this.watcher?.grew(id, owner, bytes);
    return Code.OK;
  }

  /** Evicts a bounded number of idle sessions while the table exceeds a lowered `sessionsMax`. */
  trim(nowMs: number): void {
    for (let evicted = 0; evicted < SESSIONS_EVICTED_PER_STEP_MAX; evicted++) {
      if (this.sessions.size <= this.settings.sessionsMax) return;
      if (!this.evictIdle(nowMs, undefined)) return;
    }
  }

  close(id: number, principal: string): Code {
    const session = this.sessions.get(id);
    if (session === undefined) return Code.SESSION_UNKNOWN;
    if (session.owner !== principal) return Code.SESSION_CONFLICT;
    this.remove(session);
    return Code.OK;
  }

  /**
   * Returns the batch's cached response, or an error if its session can never execute it. Returns
   * undefined if the batch has not been executed but still could be.
   */
  settled(envelope: NumberedBatch): BatchResponse | undefined {
    const session = this.sessions.get(envelope.session);
    return session === undefined ? rejectionOf(Code.SESSION_UNKNOWN) : settledIn(session, envelope);
  }

  /**
   * Returns the cached response of a retried batch, or a rejection. Returns undefined if the caller
   * should execute the batch and pass the response to `cacheResponse`.
   */
  admit(envelope: BatchEnvelope, nowMs: number): BatchResponse | undefined {
    const { sequence, firstOutstanding } = envelope;
    const session = this.sessions.get(envelope.session);
    if (session === undefined) return rejectionOf(Code.SESSION_UNKNOWN);
    const settled = settledIn(session, envelope);
    if (settled?.code === Code.OK) this.usedAgain(session, firstOutstanding, nowMs);
    if (settled !== undefined) return settled;
    const first = Math.max(session.firstOutstanding, firstOutstanding);
    if (sequence >= first + this.settings.sessionWindow) return rejectionOf(Code.TOO_MANY);
    if (sequence > Math.max(session.appliedSequence + 1, first)) {
      return rejectionOf(Code.OUT_OF_ORDER);
    }
    return this.makeRoom(session, first, nowMs) ? undefined : rejectionOf(Code.RESOURCE_EXHAUSTED);
  }

  /**
   * Caches the response of a batch that was admitted and executed. Returns false if it left out a
   * large previous value.
   */
  cacheResponse(envelope: BatchEnvelope, response: BatchResponse, nowMs: number): boolean {
    const found = this.sessions.get(envelope.session);
    if (found === undefined) throw new StateMachineError('an executed batch has no session');
    const bytesBefore = this.bytes;
    const session = this.take(found);
    this.forgetBelow(session, Math.max(session.firstOutstanding, envelope.firstOutstanding));
    session.appliedSequence = envelope.sequence;
    const cached =
      response.exceptions.length === 0
        ? response
        : responseToCache(response, this.settings, this.bytes);
    this.addBatch(session, envelope.sequence, envelope.crc, cached);
    this.putBack(session, nowMs);
    this.reportGrowth(session, bytesBefore);
    return cached === response;
  }

  /** Appends a response to the session's cache. Also used when restoring a snapshot. */
  addBatch(session: Session, sequence: number, crc: number, response: BatchResponse): void {
    const bytes = responseBytes(response);
    const { high, low } = this.hashBatch(session.id, sequence, crc, response);
    const batch = { crc, response, bytes, digestHigh: high, digestLow: low };
    session.batches.push(batch);
    this.bytes += bytes;
    this.sum.add(termOf(batch));
  }

  /**
   * Adds a session from a snapshot, without its cached responses. Returns false if the session is a
   * duplicate or out of LRU order.
   */
  restore(session: Session): boolean {
    if (this.sessions.has(session.id) || !this.list.appendRestored(session)) return false;
    this.sessions.set(session.id, session);
    this.bytes += sessionBytes(session);
    this.sum.add(this.digestOf(session));
    return true;
  }

  /** Returns a session's digest, excluding its batches. The result is valid until the next call. */
  digestOf(session: Session): Hash64 {
    const { hash } = this;
    hash.start(1);
    hash.text(session.owner);
    hash.integer(session.id);
    hash.integer(session.firstOutstanding);
    hash.integer(session.appliedSequence);
    hash.integer(session.lastUsedMs);
    hash.integer(session.stamp);
    hash.finish();
    return hash;
  }

  private usedAgain(session: Session, firstOutstanding: number, nowMs: number): void {
    const bytesBefore = this.bytes;
    const taken = this.take(session);
    this.forgetBelow(taken, Math.max(taken.firstOutstanding, firstOutstanding));
    this.putBack(taken, nowMs);
    this.reportGrowth(taken, bytesBefore);
  }

  private reportGrowth({ id, owner }: Session, bytesBefore: number): void {
    const bytes = this.bytes - bytesBefore;
    if (bytes !== 0) this.watcher?.grew(id, owner, bytes);
  }

  private makeRoom(session: Session, first: number, nowMs: number): boolean {
    const { sessionBytesMax } = this.settings;
    if (this.bytes < sessionBytesMax) return true;
    const freed = bytesBelow(session, first);
    let evicted = 0;
    while (this.bytes - freed >= sessionBytesMax) {
      if (evicted++ === SESSIONS_EVICTED_PER_STEP_MAX) return false;
      if (!this.evictIdle(nowMs, session)) return false;
    }
    return true;
  }

  /**
   * Evicts the least recently used session other than `spared`, if it is idle. Returns whether it
   * did.
   */
  private evictIdle(nowMs: number, spared: Session | undefined): boolean {
    const coldest = this.list.coldest();
    const isSpared = coldest !== undefined && coldest === spared;
    const session = isSpared ? this.list.liveAfter(coldest) : coldest;
    if (session === undefined) return false;
    if (!this.isIdle(session, nowMs)) return false;
    this.remove(session);
    return true;
  }

  private isIdle(session: Session, nowMs: number): boolean {
    return session.lastUsedMs + this.settings.sessionIdleMs <= nowMs;
  }

  private remove(session: Session): void {
    for (const batch of session.batches) this.dropBatch(batch);
    this.sum.subtract(this.digestOf(session));
    this.bytes -= sessionBytes(session);
    this.sessions.delete(session.id);
    this.watcher?.removed(session.id);
    if (this.list.needsPreImage(session)) this.list.leavePreImage(session);
    else this.list.unlink(session);
  }

  /**
   * Removes a session from the LRU list and the digest so that it can be modified. If a snapshot
   * has yet to write the session, leaves the original in the list and returns a clone.
   */
  private take(session: Session): Session {
    this.sum.subtract(this.digestOf(session));
    if (!this.list.needsPreImage(session)) {
      this.list.unlink(session);
      return session;
    }
    const clone = session.clone();
    this.list.leavePreImage(session);
    this.sessions.set(clone.id, clone);
    return clone;
  }

  private putBack(session: Session, nowMs: number): void {
    session.lastUsedMs = nowMs;
    this.list.append(session);
    this.sum.add(this.digestOf(session));
  }

  private forgetBelow(session: Session, first: number): void {
    const { batches } = session;
    const count = Math.min(first - session.firstOutstanding, batches.length);
    session.firstOutstanding = first;
    if (count === 0) return;
    for (let at = 0; at < count; at++) this.dropBatch(batches[at]!);
    if (count === batches.length) batches.length = 0;
    else batches.splice(0, count);
  }

  private dropBatch(batch: CachedBatch): void {
    this.bytes -= batch.bytes;
    this.sum.subtract(termOf(batch));
  }

  private hashBatch(id: number, sequence: number, crc: number, response: BatchResponse): Hash64 {
    const { hash } = this;
    hash.start(2);
    hash.integer(id);
    hash.integer(sequence);
    hash.word(crc);
    hash.integer(response.firstRevision);
    for (const exception of response.exceptions) {
      hash.word(exception.index);
      hash.word(exception.code);
      hash.text(exception.message);
      if (exception.revision > 0) hash.integer(exception.revision);
      if (exception.counted !== undefined) {
        const { count, ttlMs } = exception.counted;
        hash.text(String(count));
        hash.integer(ttlMs === undefined ? 0 : ttlMs + 1);
      }
      const { previous, result } = exception;
      if (previous !== undefined) {
        hash.bytes(previous.value, 0, previous.value.length);
        hash.integer(previous.revision);
      }
      if (result !== undefined) hash.bytes(result, 0, result.length);
    }
    hash.finish();
    return hash;
  }
}

/**
 * Rejects a batch that is stale or conflicts with its session, and returns the cached response of a
 * retried one. Returns undefined for a new batch.
 */
function settledIn(session: Session, envelope: NumberedBatch): BatchResponse | undefined {
  const { sequence, firstOutstanding, crc, principal } = envelope;
  if (session.owner !== principal) return rejectionOf(Code.SESSION_CONFLICT);
  if (sequence < Math.max(session.firstOutstanding, firstOutstanding))
    return rejectionOf(Code.STALE);
  if (sequence > session.appliedSequence) return undefined;
  const offset = sequence - (session.appliedSequence - session.batches.length + 1);
  const batch = session.batches[offset];
  if (batch === undefined) throw new StateMachineError('an executed batch has no cached response');
  return batch.crc === crc ? batch.response : rejectionOf(Code.SESSION_CONFLICT);
}

function termOf(batch: CachedBatch): Hashed {
  return { high: batch.digestHigh, low: batch.digestLow };
}

/** Returns the accounted size of the cached responses with a sequence below `first`. */
function bytesBelow({ firstOutstanding, batches }: Session, first: number): number {
  const below = Math.min(first - firstOutstanding, batches.length);
  let bytes = 0;
  for (let at = 0; at < below; at++) bytes += batches[at]!.bytes;
  return bytes;
}

function sessionBytes(session: Session): number {
  return SESSION_OVERHEAD_BYTES + session.ownerBytes;
}

/**
 * A simple, independent model of the session table (write deduplication). Each executed batch's
 * response is cached by sequence number until the client acknowledges it.
 */
import { type BatchEnvelope, Code, type Settings } from '@cashe/codec';
import { type BatchResponse, SESSIONS_EVICTED_PER_STEP_MAX } from '@cashe/store';

interface ReferenceSession {
  readonly owner: string;
  firstOutstanding: number;
  appliedSequence: number;
  lastUsedMs: number;
  readonly responses: Map<number, { readonly crc: number; readonly response: BatchResponse }>;
}

export class ReferenceSessions {
  /** Ordered from longest idle to most recently used. */
  readonly #sessions: Map<number, ReferenceSession> = new Map();
  settings: Settings;

  constructor(settings: Settings) {
    this.settings = settings;
  }

  get size(): number {
    return this.#sessions.size;
  }

  open(id: number, owner: string, nowMs: number): Code {
    for (let gone = 0; this.#sessions.size >= this.settings.sessionsMax; gone += 1) {
      const isEnough = gone === SESSIONS_EVICTED_PER_STEP_MAX;
      if (isEnough || !this.#evictIdle(nowMs)) return Code.RESOURCE_EXHAUSTED;
    }
    this.#sessions.set(id, {
      owner,
      firstOutstanding: 1,
      appliedSequence: 0,
      lastUsedMs: nowMs,
      responses: new Map(),
    });
    return Code.OK;
  }

  /** After `sessionsMax` was lowered, evicts a bounded number of idle sessions above the limit. */
  trim(nowMs: number): void {
    for (let gone = 0; gone < SESSIONS_EVICTED_PER_STEP_MAX; gone += 1) {
      const isAbove = this.#sessions.size > this.settings.sessionsMax;
      if (!isAbove || !this.#evictIdle(nowMs)) return;
    }
  }

  close(id: number, principal: string): Code {
    const session = this.#sessions.get(id);
    if (session === undefined) return Code.SESSION_UNKNOWN;
    if (session.owner !== principal) return Code.SESSION_CONFLICT;
    this.#sessions.delete(id);
    return Code.OK;
  }

  /**
   * Returns the cached response or rejection for a batch, or undefined if the batch must execute.
   */
  admit(envelope: BatchEnvelope, nowMs: number): BatchResponse | undefined {
    const { sequence, firstOutstanding, crc, principal } = envelope;
    const session = this.#sessions.get(envelope.session);
    if (session === undefined) return rejection(Code.SESSION_UNKNOWN);
    if (session.owner !== principal) return rejection(Code.SESSION_CONFLICT);
    const first = Math.max(session.firstOutstanding, firstOutstanding);
    if (sequence < first) return rejection(Code.STALE);
    if (sequence <= session.appliedSequence) {
      const executed = session.responses.get(sequence);
      if (executed?.crc !== crc) return rejection(Code.SESSION_CONFLICT);
      this.#use(envelope.session, session, first, nowMs);
      return executed.response;
    }
    if (sequence >= first + this.settings.sessionWindow) return rejection(Code.TOO_MANY);
    const isGap = sequence > Math.max(session.appliedSequence + 1, first);
    return isGap ? rejection(Code.OUT_OF_ORDER) : undefined;
  }

  /** Whether all the batches would execute, one after the other. It tries them on a copy. */
  wouldExecute(envelopes: readonly BatchEnvelope[]): boolean {
    const trial = new ReferenceSessions(this.settings);
    for (const { session: id } of envelopes) {
      const session = this.#sessions.get(id);
      if (session !== undefined) trial.#sessions.set(id, { ...session, responses: new Map() });
    }
    return envelopes.every((envelope) => {
      if (trial.admit(envelope, 0) !== undefined) return false;
      trial.cacheResponse(envelope, rejection(Code.OK), 0);
      return true;
    });
  }

  cacheResponse(envelope: BatchEnvelope, response: BatchResponse, nowMs: number): void {
    const session = this.#sessions.get(envelope.session);
    if (session === undefined) return;
    session.appliedSequence = envelope.sequence;
    session.responses.set(envelope.sequence, { crc: envelope.crc, response });
    const first = Math.max(session.firstOutstanding, envelope.firstOutstanding);
    this.#use(envelope.session, session, first, nowMs);
  }

  #use(id: number, session: ReferenceSession, first: number, nowMs: number): void {
    session.firstOutstanding = first;
    for (const sequence of session.responses.keys()) {
      if (sequence < first) session.responses.delete(sequence);
    }
    session.lastUsedMs = nowMs;
    this.#sessions.delete(id);
    this.#sessions.set(id, session);
  }

  #evictIdle(nowMs: number): boolean {
    const [longest] = this.#sessions;
    if (longest === undefined) return false;
    const [id, { lastUsedMs }] = longest;
    if (lastUsedMs + this.settings.sessionIdleMs > nowMs) return false;
    return this.#sessions.delete(id);
  }
}

function rejection(code: Code): BatchResponse {
  return { code, firstRevision: 0, exceptions: [] };
}

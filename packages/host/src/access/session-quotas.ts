/**
 * Who holds how much of a group's session table (R14, R35): sessions, and bytes of answers that are
 * remembered. The leader decides with it before it proposes; the table itself is the same on all
 * replicas and knows bounds only. Answers that are remembered stay: what is refused is more.
 *
 * A session's record names the principal that owns it. The address, by which anonymous owners are
 * told apart, is learned from what comes: a new leader knows it once a session is used again. Until
 * then it may be any anonymous caller's: who was greedy before has no second share now.
 */
import {
  Code,
  type DecodedOp,
  decodeTransaction,
  type EntryCommand,
  type Op,
  type Origin,
  opRule,
  type WriteBatch,
} from '@cashe/codec';
import { mostWithPrevious, type SessionWatcher, type StateMachine } from '@cashe/store';
import { ANONYMOUS, originAt, Quotas } from './quotas.js';

/** Bounds of what apply remembers (sessions/response-bytes.ts of the store). */
const RESPONSE_BYTES = 48;
const EXCEPTION_BYTES = 16;
const REJECTED_OP_BYTES = 64;
const REJECTED_TRANSACTION_BYTES = 192;
/** What a step of a transaction answers beside a value. */
const STEP_RESULT_BYTES = 32;
const PREVIOUS_BYTES = 112;
/** Idle sessions that make room for what is refused now and comes again. */
const EVICTED_MAX = 64;

/** Where a session was used that nobody used since this node leads; no connection has this name. */
const UNKNOWN = 'unknown:0';

interface Held {
  origin: Origin;
  bytes: number;
  /** What batches under way may cost that were let pass for what they settle. */
  settling: number;
}

interface QuotaRejection {
  readonly code: Code;
  readonly message: string;
}

/** What a batch's answer may cost to remember. */
interface ResponseCost {
  readonly bytes: number;
  /** It is to tell values that were there. */
  readonly isTelling: boolean;
}

/** Calls back when the command took effect, or will not. */
type Evict = (command: EntryCommand, done: () => void) => void;

export class SessionQuotas implements SessionWatcher {
  readonly #store: StateMachine;
  readonly #clusterTimeMs: () => number;
  readonly #evict: Evict;
  readonly #sessions: Quotas;
  readonly #bytes: Quotas;
  /** By session. */
  readonly #held = new Map<number, Held>();
  readonly #evicted = new Set<number>();

  /**
   * `evict` proposes to close a session that is idle for long enough to be evicted. That is judged
   * by cluster time as it is: the log of an idle group does not know how late it is.
   */
  constructor(store: StateMachine, clusterTimeMs: () => number, evict: Evict) {
    this.#store = store;
    this.#clusterTimeMs = clusterTimeMs;
    this.#evict = evict;
    this.#sessions = new Quotas('sessions', () => store.settings().sessionsMax);
    this.#bytes = new Quotas('sessionBytes', () => store.sessionBytesMax());
    store.watchSessions(this);
  }

  grew(id: number, owner: string, bytes: number): void {
    const held = this.#held.get(id);
    if (held === undefined) {
      const origin = originAt(owner, UNKNOWN);
      this.#held.set(id, { origin, bytes, settling: 0 });
      this.#sessions.add(origin, 1);
      this.#bytes.add(origin, bytes);
      return;
    }
    held.bytes += bytes;
    if (bytes > 0) this.#bytes.add(held.origin, bytes);
    else this.#bytes.give(held.origin, -bytes);
  }

  removed(id: number): void {
    const held = this.#held.get(id);
    if (held === undefined) return;
    this.#held.delete(id);
    this.#evicted.delete(id);
    this.#sessions.give(held.origin, 1);
    this.#bytes.give(held.origin, held.bytes);
  }

  /** Charges a session that is about to be opened; `opened` follows. */
  open(origin: Origin): QuotaRejection | undefined {
    if (take(this.#sessions, origin, 1)) return undefined;
    return this.#rejection(this.#sessions);
  }

  /** The session is in the table under this number; 0: it was not opened. */
  opened(origin: Origin, id: number): void {
    this.#sessions.give(origin, 1);
    this.#learn(id, origin);
  }

  /**
   * Charges what the batch's answer may cost to remember; returns what to call once it is there.
   * Never refused: a batch that was executed before, which costs nothing more, and one that settles
   * as much as it costs. Values that are to be told wait while others take what there is for them.
   */
  write(
    batch: WriteBatch,
    origin: Origin,
    { bytes, isTelling }: ResponseCost,
  ): (() => void) | QuotaRejection {
    const { session, sequence, firstOutstanding } = batch;
    const held = this.#learn(session, origin);
    const mayTell = this.#bytes.total < mostWithPrevious(this.#store.sessionBytesMax());
    if ((mayTell || !isTelling) && take(this.#bytes, origin, bytes)) {
      return () => this.#bytes.give(origin, bytes);
    }
    const position = this.#store.session(session);
    if (position !== undefined && sequence <= position.appliedSequence) return () => undefined;
    // What is settled makes room once, however many batches say so.
    const settled = this.#store.settledBytes(session, firstOutstanding);
    if (held === undefined || held.settling + bytes > settled) {
      const refusal = this.#rejection(this.#bytes);
      return isTelling ? { ...refusal, code: Code.BUSY } : refusal;
    }
    held.settling += bytes;
    return () => {
      held.settling -= bytes;
    };
  }

  /** A session is where it was used last; undefined: the caller has none with this number. */
  #learn(id: number, origin: Origin): Held | undefined {
    const held = this.#held.get(id);
    // Whoever names a session of somebody else is refused by the table, and charged for nothing.
    if (held === undefined || held.origin.principal !== origin.principal) return undefined;
    if (held.origin.address === origin.address) return held;
    this.#sessions.give(held.origin, 1);
    this.#bytes.give(held.origin, held.bytes);
    this.#sessions.add(origin, 1);
    this.#bytes.add(origin, held.bytes);
    held.origin = origin;
    return held;
  }

  /** What is idle goes first: then the call may be repeated. */
  #rejection(quotas: Quotas): QuotaRejection {
    if (this.#evicted.size === 0) {
      const idle = this.#store.idleSessions(this.#clusterTimeMs(), EVICTED_MAX);
      for (const { id, owner } of idle) {
        this.#evicted.add(id);
        const command = { kind: 'closeSession', session: id, principal: owner } as const;
        this.#evict(command, () => this.#evicted.delete(id));
      }
    }
    if (this.#evicted.size === 0) return { code: Code.RESOURCE_EXHAUSTED, message: quotas.refusal };
    return { code: Code.BUSY, message: 'idle sessions are making room: try again' };
  }
}

/** What anonymous callers left behind before this node led counts for each of them. */
function take(quotas: Quotas, origin: Origin, amount: number): boolean {
  const isAnonymous = origin.principal === ANONYMOUS;
  return quotas.take(origin, amount, isAnonymous ? quotas.heldBy(leftBehind) : 0);
}

const leftBehind: Origin = originAt(ANONYMOUS, UNKNOWN);

/** What one op that is not refused may add; an increment may meet a value that is no number. */
function exceptionBytesMax({ kind, ifAbsent, ifPresent, ifRevision, returnPrevious }: Op): number {
  const { isCount, needsKey } = opRule(kind);
  if (returnPrevious) return PREVIOUS_BYTES;
  if (isCount) return REJECTED_OP_BYTES;
  return needsKey || ifAbsent || ifPresent || ifRevision > 0 ? EXCEPTION_BYTES : 0;
}

/** By the values that are there now: what they are when it is done is charged then. */
function transactionBytes(op: DecodedOp, store: Pick<StateMachine, 'valueBytes'>): number {
  const { ops, elseOps } = decodeTransaction(op);
  const listBytes = (list: readonly DecodedOp[]): number =>
    list.reduce((sum, step) => {
      const valueBytes = step.kind === 'get' ? store.valueBytes(step) : 0;
      return sum + STEP_RESULT_BYTES + valueBytes;
    }, REJECTED_TRANSACTION_BYTES);
  return Math.max(listBytes(ops), listBytes(elseOps));
}

/**
 * What the answer may cost to remember beside values that it tells when `rejectedCount` of the ops
 * are refused, and all sets if the cache may be full for them.
 */
export function answerBytesMax(
  ops: readonly (DecodedOp | undefined)[],
  rejectedCount: number,
  store: Pick<StateMachine, 'settings' | 'valueBytes'>,
): number {
  const setBytes = store.settings().eviction === 'noeviction' ? REJECTED_OP_BYTES : 0;
  let bytes = RESPONSE_BYTES + rejectedCount * REJECTED_OP_BYTES;
  for (const op of ops) {
    if (op?.kind === 'transaction') bytes += transactionBytes(op, store);
    else if (op !== undefined) bytes += Math.max(setBytes, exceptionBytesMax(op));
    // As it is now: one that grows before the op is done costs more, and apply has the last word.
    if (op?.returnPrevious) bytes += store.valueBytes(op);
  }
  return bytes;
}

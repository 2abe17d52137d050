/**
 * The transactions of one span on the coordinator: their parts, the shards' votes, and which of
 * them commit. They take effect in the order of their positions. Each unit of a pipeline counts as
 * a transaction.
 */
import {
  type Bytes,
  type CommandRequest,
  type DecodedOp,
  decodeReply,
  type EffectList,
  encodeReply,
  errorReply,
  type HeldReplies,
  type Reply,
  type ReplyShortener,
  type SpanDecision,
  type SpanId,
} from '@cashe/codec';
import {
  type EvaluatedRequest,
  type Evaluator,
  isReadOnlyUnit,
  type RequestBudget,
  type RequestContext,
  type ReserveClaim,
} from '@cashe/commands';
import type { QueuedWrite } from '@cashe/host/executor';
import { requestOf } from '../commands/replica-commands.js';
import type { DecidingSpan } from '../commands/round-spans.js';
import { ANY_SLOT } from './division.js';
import type { ExpectedFailures } from './expected-failures.js';
import { decoded, type PartRequest, type PartResult } from './messages.js';
import type { Plan, ShardPart } from './plan.js';

export interface CoordinatedRequest {
  readonly write: QueuedWrite;
  readonly op: DecodedOp;
  readonly request: CommandRequest;
}

/** What is left for the further units of one request. */
interface ResultBudget extends RequestBudget {
  readonly readBytesLeft: number;
  readonly shortener: ReplyShortener | undefined;
}

interface Transaction {
  readonly position: number;
  /** Its index among the request's units. */
  readonly unitIndex: number;
  readonly write: QueuedWrite;
  readonly request: CommandRequest;
  readonly plan: Plan;
  /** The replies of the parts that their shards have evaluated. */
  readonly replies: Map<ShardPart, Reply>;
  readonly results: Map<ShardPart, PartResult>;
  isCommitted: boolean;
}

/** Limit on the missing scripts in a result, and the bytes of a result in addition to its reply. */
const MISSING_SCRIPTS_MAX = 16;
const RESULT_BYTES = 20;
/** A reply up to this size is logged even if the session's cache of replies is nearly full. */
const SMALL_REPLY_BYTES = 256;

/** Logging this much of a pipeline's reads costs less than a further span for the units behind. */
export const SPAN_READ_BYTES_MAX: number = 512 * 1024;
/** What a pipeline's replies may have in addition if its sender holds them. */
export const HELD_BYTES_MAX: number = 8 * 1024 * 1024;
/** A shard only needs to know that the sender holds some replies. */
const someHeld: HeldReplies = { digests: '*' };

/** The client sends a request without a reply again. */
const skipped: EvaluatedRequest = {
  replies: [],
  missingScripts: [],
  changes: [],
  bytes: 0,
  needsLongRun: false,
};

export class Span implements DecidingSpan {
  readonly id: SpanId;
  /** The batches, each with whether the session table admitted it when the span began. */
  readonly writes: Map<QueuedWrite, boolean> = new Map();
  /** The parts for each shard. The meta group evaluates its own when it decides. */
  readonly parts: Map<number, PartRequest[]> = new Map();
  /** The shards that have prepared. */
  readonly voters: number[] = [];
  /** If set, the error that every transaction gets. */
  rejection: Bytes | undefined;
  /** Set if the coordinator has evaluated the transactions, so that their parts are effects. */
  isGathered = false;
  /**
   * Set if they have read the meta group's own keys, as during the first split. They commit only
   * while no other write has intervened. With `priority`, the round's other commands wait for that.
   * The meta group applies its parts only with the decision, so a command that comes first in the
   * deciding round may have changed what they read. They are then skipped, and get priority in the
   * next span.
   */
  ownKeys: 'unchanged' | 'priority' | 'changed' | undefined;
  /** The number of the round's effects that are this span's. */
  #ownEffects = 0;
  /** For a request whose next unit cannot run without these scripts. */
  readonly #missingScripts = new Map<DecodedOp, readonly Bytes[]>();
  readonly #ownsSlot: (slot: number) => boolean;
  readonly #transactions: Transaction[] = [];
  readonly #byOp = new Map<DecodedOp, readonly Transaction[]>();
  /** The transactions before this position are decided. */
  #next = 0;
  /** The slots in which a shard has evaluated writes that will not take effect. */
  readonly #tainted = new Set<number>();

  readonly #failures: ExpectedFailures;

  constructor(id: SpanId, ownsSlot: (slot: number) => boolean, failures: ExpectedFailures) {
    this.#failures = failures;
    this.id = id;
    this.#ownsSlot = ownsSlot;
  }

  get size(): number {
    return this.#transactions.length;
  }

  get defersOthers(): boolean {
    return this.ownKeys === 'priority' && this.#next < this.size;
  }

  /** Adds the request's first units, one for each plan. */
  add(
    { write, op, request }: CoordinatedRequest,
    plans: readonly Plan[],
    missingScripts: readonly Bytes[] = [],
  ): void {
    if (missingScripts.length > 0) this.#missingScripts.set(op, missingScripts);
    const byGroup = new Map<
      number,
      { positions: number[]; consumers: number[]; units: ShardPart[] }
    >();
    const first = this.size;
    for (const plan of plans) {
      const position = this.size;
      const [replies, results] = [new Map(), new Map()];
      this.#transactions.push({
        position,
        unitIndex: position - first,
        write,
        request,
        plan,
        replies,
        results,
        isCommitted: false,
      });
      const rejecting = this.isGathered ? -1 : (this.#failures.groupOf(op, position - first) ?? -1);
      for (const [group, part] of plan.parts) {
        if (group !== rejecting && plan.parts.has(rejecting)) continue;
        const own = byGroup.get(group) ?? { positions: [], consumers: [], units: [] };
        own.positions.push(position);
        if (plan.mayTakeBeside(part)) own.consumers.push(position);
        own.units.push(part);
        if (group !== 0) byGroup.set(group, own);
      }
    }
    this.#byOp.set(op, this.#transactions.slice(first));
    const isPipelined = request.units.length > 1 && !this.isGathered;
    const scripts = this.isGathered ? [] : request.scripts;
    const { digests, keep } = request.held ?? {};
    const held = isPipelined && (digests || keep) ? someHeld : undefined;
    for (const [group, { units, ...lists }] of byGroup) {
      const parts = this.parts.get(group) ?? [];
      parts.push({
        ...lists,
        isPipelined,
        origin: write.origin,
        request: { ...request, units, scripts, held },
      });
      this.parts.set(group, parts);
    }
  }

  voted(group: number, votes: readonly PartResult[]): void {
    this.voters.push(group);
    const positions = this.parts.get(group)?.flatMap((part) => part.positions) ?? [];
    for (const [at, position] of positions.entries()) {
      const { plan, replies, results } = this.#transactions[position]!;
      const [part, result] = [plan.parts.get(group)!, votes[at]];
      const reply = decoded(result?.replies[0], decodeReply);
      if (result !== undefined) results.set(part, result);
      if (reply !== undefined) replies.set(part, reply);
    }
  }

  /**
   * Call this once the votes are in. Returns true if the span should be aborted, because the next
   * will decide more with what it has learned. One failure alone costs a second span either way.
   */
  learnsFailures(): boolean {
    if (this.isGathered) return false;
    let spoilers = 0;
    let spoiled = 0;
    for (const transaction of this.#transactions) {
      const { replies, results } = transaction;
      const parts = [...results.values()];
      if (parts.some(({ slots }) => this.#isTainted(slots))) spoiled += 1;
      const isUnexpected = replies.size === 1 && results.size < shardCountOf(transaction);
      if (rejectingShardOf(transaction) === undefined && !isUnexpected) continue;
      if (parts.some(({ hasWritten }) => hasWritten)) spoilers += 1;
      this.#drop(transaction);
    }
    this.#tainted.clear();
    if (spoilers < 2 || spoiled === 0 || this.voters.length < this.parts.size) return false;
    if (![...this.#byOp.keys()].every((op) => this.#failures.mayRerun(op))) return false;
    for (const [op, own] of this.#byOp) this.#failures.expect(op, own.map(rejectingShardOf));
    return true;
  }

  /** A batch whose predecessor was still uncommitted has no parts, and waits for the next span. */
  includes(write: QueuedWrite, isAdmitted: boolean): boolean {
    return isAdmitted ? this.writes.get(write) === true : this.writes.has(write);
  }

  evaluate(
    op: DecodedOp,
    evaluator: Evaluator,
    caller: RequestContext,
    budget: RequestBudget,
  ): EvaluatedRequest {
    if (this.rejection !== undefined) {
      const isPipelined = (requestOf(op)?.units.length ?? 0) > 1;
      return isPipelined ? skipped : resultOf(encodeReply(errorReply(this.rejection), 2));
    }
    const all = { ...skipped, replies: [] as Bytes[], changes: [] as EffectList[] };
    const { held, units = [] } = this.#byOp.get(op)?.[0]?.request ?? {};
    const left = {
      ...budget,
      isOverdue: () => budget.isOverdue(),
      // Without held replies, the shards have limited the reads.
      readBytesLeft:
        held && units.length > 1 ? SPAN_READ_BYTES_MAX * Math.max(1, this.parts.size) : Infinity,
      shortener: held && evaluator.shortenerFor(held),
    };
    for (const transaction of this.#byOp.get(op) ?? []) {
      const { bytes, changes, missingScripts, replies, scriptWrites } = this.#decide(
        transaction,
        evaluator,
        caller,
        left,
      );
      // No later unit of the request may take effect before this one.
      if (replies.length === 0) return { ...all, missingScripts };
      all.replies.push(...replies);
      all.changes.push(...changes);
      all.bytes += bytes;
      all.scriptWrites = scriptWrites;
      left.bytesLeft -= bytes;
      left.readBytesLeft -= replies[0]!.length;
      left.replyBytesLeft -= replies[0]!.length + RESULT_BYTES;
      if (Math.min(left.bytesLeft, left.replyBytesLeft) < SMALL_REPLY_BYTES) return all;
      if (budget.isOverdue()) return all;
    }
    return { ...all, missingScripts: this.#missingScripts.get(op) ?? [] };
  }

  #decide(
    transaction: Transaction,
    evaluator: Evaluator,
    caller: RequestContext,
    budget: ResultBudget,
  ): EvaluatedRequest {
    if (transaction.position < this.#next) return skipped;
    while (this.#next < transaction.position) this.#drop(this.#transactions[this.#next++]!);
    this.#next++;
    const savepoint = evaluator.savepoint();
    if (this.ownKeys !== undefined && savepoint.effectCount > this.#ownEffects)
      this.ownKeys = 'changed';
    const result =
      this.#outcomeOf(transaction) ?? this.#commit(transaction, evaluator, caller, budget);
    if (!transaction.isCommitted) {
      evaluator.rollBack(savepoint);
      this.#drop(transaction);
    }
    this.#ownEffects += evaluator.savepoint().effectCount - savepoint.effectCount;
    return result;
  }

  decision(writes: readonly QueuedWrite[]): SpanDecision | undefined {
    const logged = new Set(writes);
    const committed = this.#transactions
      .filter(({ isCommitted, write }) => isCommitted && logged.has(write))
      .map(({ position }) => position);
    if (committed.length === 0) return undefined;
    return { kind: 'decision', ...this.id, committed, groups: this.voters };
  }

  /** Returns the result of a transaction that the shards' votes do not allow to commit. */
  #outcomeOf(transaction: Transaction): EvaluatedRequest | undefined {
    const { plan, replies, request, results } = transaction;
    if (this.#isTainted(plan.usedSlots ?? [])) return skipped;
    let isComplete = true;
    for (const part of plan.parts.values()) {
      const reply = replies.get(part);
      if (part.group === 0) {
        isComplete &&= this.ownKeys !== 'changed';
        isComplete &&= [...part.slots].every((slot) => slot === ANY_SLOT || this.#ownsSlot(slot));
      } else if (reply === undefined || this.#isTainted(results.get(part)!.slots)) {
        isComplete = false;
      } else {
        const failure = plan.failureIn(part, reply);
        if (failure !== undefined) return failed(failure, request);
      }
    }
    if (isComplete) return undefined;
    const missing = new Set([...results.values()].flatMap(({ missingScripts }) => missingScripts));
    return { ...skipped, missingScripts: [...missing].slice(0, MISSING_SCRIPTS_MAX) };
  }

  /** Evaluates the meta group's own part, and commits unless that fails or the reply cannot fit. */
  #commit(
    transaction: Transaction,
    evaluator: Evaluator,
    caller: RequestContext,
    budget: ResultBudget,
  ): EvaluatedRequest {
    const { plan, replies, request, unitIndex } = transaction;
    const own = plan.parts.get(0);
    const claims = new Map<ShardPart, ReserveClaim>(transaction.results);
    const context = own && isTaking(claims) ? { ...caller, mayTakeElsewhere: true } : caller;
    const evaluated = own
      ? evaluator.evaluate(plan.requestOf(own), context, budget, true)
      : skipped;
    if (own !== undefined) {
      const reply = decoded(evaluated.replies[0], decodeReply);
      if (evaluated.crossing !== undefined) return skipped;
      if (reply === undefined) return { ...evaluated, needsLongRun: false };
      const failure = plan.failureIn(own, reply);
      if (failure !== undefined) return failed(failure, request);
      replies.set(own, reply);
      claims.set(own, evaluator.reserveClaim);
    }
    const unfit = [...claims.values()].find(({ errorUnlessTaken }) => errorUnlessTaken !== '');
    if (unfit !== undefined && !isTaking(claims)) {
      return resultOf(encodeReply(errorReply(unfit.errorUnlessTaken), request.protocol));
    }
    const whole = plan.join(replies);
    if (evaluated.bytes + whole.length + RESULT_BYTES > budget.unitBytesMax) {
      return resultOf(tooLarge(budget.unitBytesMax));
    }
    const reply = budget.shortener?.shorten(whole, unitIndex) ?? whole;
    const bytes = evaluated.bytes + reply.length + RESULT_BYTES;
    const isLarge = reply.length > Math.max(SMALL_REPLY_BYTES, budget.readBytesLeft);
    if (isLarge && isReadOnlyUnit(request.units[unitIndex]!)) return skipped;
    const isCached = reply.length <= (budget.keptReplyBytesMax ?? Number.POSITIVE_INFINITY);
    const lacksRoom = isCached && reply.length > Math.max(SMALL_REPLY_BYTES, budget.replyBytesLeft);
    if (lacksRoom || bytes > budget.bytesLeft) return skipped;
    transaction.isCommitted = true;
    // The parts of a script that the coordinator has evaluated may write only its record.
    const hasWritten =
      plan.scriptWrites === undefined
        ? evaluated.scriptWrites === 'kept' ||
          [...transaction.results.values()].some((result) => result.hasWritten)
        : plan.scriptWrites === 'kept';
    const scriptWrites = evaluator.scriptWrites(request, reply, hasWritten);
    return { ...evaluated, replies: [reply], bytes, scriptWrites };
  }

  /** Later transactions on its slots have seen its writes, so they must run again. */
  #drop({ plan, results }: Transaction): void {
    for (const slot of plan.writtenSlots ?? []) this.#tainted.add(slot);
    for (const { hasWritten, slots } of results.values()) {
      if (hasWritten) for (const slot of slots) this.#tainted.add(slot);
    }
  }

  #isTainted(slots: Iterable<number>): boolean {
    const tainted = this.#tainted;
    if (tainted.size === 0) return false;
    return [...slots].some((one) => one === ANY_SLOT || tainted.has(one) || tainted.has(ANY_SLOT));
  }
}

function shardCountOf({ plan: { parts } }: Transaction): number {
  return parts.size - (parts.has(0) ? 1 : 0);
}

function rejectingShardOf({ plan, replies }: Transaction): number | undefined {
  return [...replies].find(([part, reply]) => plan.failureIn(part, reply))?.[0].group;
}

/**
 * Whether the transaction is a consumer's, so that each of its parts may use the reserve. A
 * worker's queue and its results may be in different shards. If a part has needed the reserve but
 * no element was taken, the transaction gets OOM.
 */
function isTaking(claims: ReadonlyMap<ShardPart, ReserveClaim>): boolean {
  return [...claims].some(([part, { hasTaken }]) => part.mayTake && hasTaken);
}

function failed(
  failure: { reply: Reply } | 'stale',
  { protocol }: CommandRequest,
): EvaluatedRequest {
  return failure === 'stale' ? skipped : resultOf(encodeReply(failure.reply, protocol));
}

function resultOf(reply: Bytes): EvaluatedRequest {
  return { ...skipped, replies: [reply], bytes: reply.length + RESULT_BYTES };
}

function tooLarge(bytesMax: number): Bytes {
  const text = `ERR the transaction's reply exceeds ${bytesMax} bytes, so nothing has changed`;
  return encodeReply(errorReply(text), 2);
}

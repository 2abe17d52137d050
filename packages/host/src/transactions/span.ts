/**
 * The transactions of one span on the coordinator: their parts, the shards' votes, and which of
 * them commit. They take effect in the order of their positions.
 */
import {
  type Bytes,
  type CommandRequest,
  type DecodedOp,
  decodeReply,
  encodeReply,
  errorReply,
  type Reply,
  type SpanDecision,
  type SpanId,
} from '@cashe/codec';
import type { EvaluatedRequest, Evaluator, RequestBudget, RequestContext } from '@cashe/commands';
import type { DecidingSpan } from '../commands/round-spans.js';
import type { QueuedWrite } from '../writes/writes.js';
import { ANY_SLOT, type Division, type Part } from './division.js';
import { decoded, type PartRequest, type PartResult } from './messages.js';

interface Transaction {
  readonly position: number;
  readonly write: QueuedWrite;
  readonly request: CommandRequest;
  readonly division: Division;
  /** The replies of the parts that their shards have evaluated. */
  readonly replies: Map<Part, Reply>;
  readonly results: Map<Part, PartResult>;
  isCommitted: boolean;
}

/** Limit on the missing scripts in a result, and the bytes of a result in addition to its reply. */
const MISSING_SCRIPTS_MAX = 16;
const RESULT_BYTES = 12;
/** A reply up to this size is logged even if the session's cache of replies is nearly full. */
const SMALL_REPLY_BYTES = 256;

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
  readonly writes: Set<QueuedWrite> = new Set();
  /** The parts for each shard. The meta group evaluates its own when it decides. */
  readonly parts: Map<number, PartRequest[]> = new Map();
  /** The shards that have prepared. */
  readonly voters: number[] = [];
  /** If set, the error that every transaction gets. */
  rejection: Bytes | undefined;
  readonly #ownsSlot: (slot: number) => boolean;
  readonly #transactions: Transaction[] = [];
  readonly #byOp = new Map<DecodedOp, Transaction>();
  /** The transactions before this position are decided. */
  #next = 0;
  /** The slots in which a shard has evaluated writes that will not take effect. */
  readonly #tainted = new Set<number>();

  constructor(id: SpanId, ownsSlot: (slot: number) => boolean) {
    this.id = id;
    this.#ownsSlot = ownsSlot;
  }

  get size(): number {
    return this.#transactions.length;
  }

  add(write: QueuedWrite, op: DecodedOp, request: CommandRequest, division: Division): void {
    const position = this.size;
    const votes = { replies: new Map(), results: new Map(), isCommitted: false };
    const transaction = { position, write, request, division, ...votes };
    this.#transactions.push(transaction);
    this.#byOp.set(op, transaction);
    for (const [group, part] of division.parts) {
      if (group === 0) continue;
      const parts = this.parts.get(group) ?? [];
      parts.push({ position, origin: write.origin, request: division.requestOf(part) });
      this.parts.set(group, parts);
    }
  }

  voted(group: number, votes: readonly PartResult[]): void {
    this.voters.push(group);
    for (const [at, { position }] of (this.parts.get(group) ?? []).entries()) {
      const { division, replies, results } = this.#transactions[position]!;
      const [part, result] = [division.parts.get(group)!, votes[at]];
      const reply = decoded(result?.replies[0], decodeReply);
      if (result !== undefined) results.set(part, result);
      if (reply !== undefined) replies.set(part, reply);
    }
  }

  includes(write: QueuedWrite): boolean {
    return this.writes.has(write);
  }

  evaluate(
    op: DecodedOp,
    evaluator: Evaluator,
    caller: RequestContext,
    budget: RequestBudget,
  ): EvaluatedRequest {
    if (this.rejection !== undefined) return resultOf(encodeReply(errorReply(this.rejection), 2));
    const transaction = this.#byOp.get(op);
    if (transaction === undefined || transaction.position < this.#next) return skipped;
    while (this.#next < transaction.position) this.#drop(this.#transactions[this.#next++]!);
    this.#next++;
    const savepoint = evaluator.savepoint();
    const result =
      this.#outcomeOf(transaction) ?? this.#commit(transaction, evaluator, caller, budget);
    if (!transaction.isCommitted) {
      evaluator.rollBack(savepoint);
      this.#drop(transaction);
    }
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
    const { division, replies, request, results } = transaction;
    let isComplete = true;
    for (const part of division.parts.values()) {
      const reply = replies.get(part);
      if (part.group === 0) {
        isComplete &&= [...part.slots].every((slot) => this.#ownsSlot(slot % ANY_SLOT));
      } else if (reply === undefined || this.#isTainted(results.get(part)!)) {
        isComplete = false;
      } else {
        const failure = division.failureIn(part, reply);
        if (failure !== undefined) return resultOf(encodeReply(failure.reply, request.protocol));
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
    budget: RequestBudget,
  ): EvaluatedRequest {
    const { division, request } = transaction;
    const replies = new Map(transaction.replies);
    const own = division.parts.get(0);
    const evaluated = own
      ? evaluator.evaluate(division.requestOf(own), caller, budget, true)
      : skipped;
    if (own !== undefined) {
      const reply = decoded(evaluated.replies[0], decodeReply);
      if (reply === undefined) return { ...evaluated, needsLongRun: false };
      const failure = division.failureIn(own, reply);
      if (failure !== undefined) return resultOf(encodeReply(failure.reply, request.protocol));
      replies.set(own, reply);
    }
    const reply = encodeReply(division.join(replies), request.protocol);
    const bytes = evaluated.bytes + reply.length + RESULT_BYTES;
    if (bytes > budget.unitBytesMax) return resultOf(tooLarge(budget.unitBytesMax));
    const isCached = reply.length <= (budget.keptReplyBytesMax ?? Number.POSITIVE_INFINITY);
    const lacksRoom = isCached && reply.length > Math.max(SMALL_REPLY_BYTES, budget.replyBytesLeft);
    if (lacksRoom || bytes > budget.bytesLeft) return skipped;
    transaction.isCommitted = true;
    return { ...evaluated, replies: [reply], bytes };
  }

  /** Later transactions on its slots have seen its writes, so they must run again. */
  #drop({ results }: Transaction): void {
    for (const { hasWritten, slots } of results.values()) {
      if (hasWritten) for (const slot of slots) this.#tainted.add(slot);
    }
  }

  #isTainted({ slots }: PartResult): boolean {
    const tainted = this.#tainted;
    if (tainted.size === 0) return false;
    return tainted.has(ANY_SLOT) || slots.some((one) => one === ANY_SLOT || tainted.has(one));
  }
}

function resultOf(reply: Bytes): EvaluatedRequest {
  return { ...skipped, replies: [reply], bytes: reply.length + RESULT_BYTES };
}

function tooLarge(bytesMax: number): Bytes {
  const text = `ERR the transaction's reply exceeds ${bytesMax} bytes, so nothing has changed`;
  return encodeReply(errorReply(text), 2);
}

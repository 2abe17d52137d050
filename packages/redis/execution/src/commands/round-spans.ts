/** What a round needs in order to decide transactions across shards. */
import type { DecodedOp, SpanDecision } from '@cashe/codec';
import type { EvaluatedRequest, Evaluator, RequestBudget, RequestContext } from '@cashe/commands';
import type { QueuedWrite } from '@cashe/host/executor';

export interface RoundSpans {
  /** Whether the batch has a coordinated op. It then waits for the round that decides its span. */
  needsSpan(write: QueuedWrite): boolean;
  /** Returns the span whose votes are in. It is returned once, and only while the log is idle. */
  takeSpan(): DecidingSpan | undefined;
}

export interface DecidingSpan {
  /** Whether commands that are not part of the span must be skipped for now. */
  readonly defersOthers: boolean;
  /** `isAdmitted` says that the round would execute the batch. */
  includes(write: QueuedWrite, isAdmitted: boolean): boolean;
  /** Takes the place of `Evaluator.evaluate` for a coordinated op. */
  evaluate(
    op: DecodedOp,
    evaluator: Evaluator,
    caller: RequestContext,
    budget: RequestBudget,
  ): EvaluatedRequest;
  /** Returns the decision for an entry with these batches, unless no transaction commits. */
  decision(writes: readonly QueuedWrite[]): SpanDecision | undefined;
}

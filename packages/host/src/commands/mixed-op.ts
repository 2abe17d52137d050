/** Evaluates a key-value op among commands. See docs/internals/commands.md#mixed-batches. */
import {
  type Bytes,
  Code,
  type DecodedOp,
  type EffectList,
  encodeMixedResult,
  mayMix,
  withoutRepeats,
} from '@cashe/codec';
import { type Evaluator, OpUnit } from '@cashe/commands';
import type { OpOutcome, OpTrials } from '@cashe/store';
import type { BatchBudget } from './work-budget.js';

/** Like `apply`, this asks no blocked client, and the op's permissions have been checked. */
const caller = { authorizer: undefined, isReadOnly: false };
const request = { database: 0, protocol: 2, scripts: [], suppliesScripts: false } as const;

/**
 * `changes` are all of the round so far. Returns undefined if the op is skipped, as when it does
 * not fit in the cache. Its client then sends it in an ordinary batch, where `apply` decides.
 * `pieces` are those of the batch's earlier results.
 */
export function evaluateMixedOp(
  op: DecodedOp,
  trials: OpTrials,
  changes: readonly EffectList[],
  evaluator: Evaluator,
  budget: BatchBudget,
  pieces: Map<Bytes, number>,
): OpOutcome<Bytes, EffectList> | undefined {
  const trial = mayMix(op) ? trials.run(op, changes, evaluator) : undefined;
  if (trial === undefined) return undefined;
  const result = withoutRepeats(encodeMixedResult(trial.revision, trial.exception), pieces);
  // The evaluator would take such a result for one that is not cached.
  if (result.length > budget.keptReplyBytesMax) return undefined;
  const units = [new OpUnit(trial.edits, result)];
  const evaluated = evaluator.evaluate({ ...request, units }, caller, budget);
  if (evaluated.replies[0]?.[0] !== '$') return undefined;
  budget.bytesLeft -= evaluated.bytes;
  budget.replyBytesLeft -= result.length;
  // A transaction takes a revision even if it writes nothing.
  const own = trial.revision === 0 ? [] : [evaluated.changes[0] ?? []];
  return { code: Code.OK, group: 0, result, changes: own };
}

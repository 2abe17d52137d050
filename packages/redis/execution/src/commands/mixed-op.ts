/** Evaluates a key-value op among commands. See docs/internals/commands.md#mixed-batches. */
import {
  type Bytes,
  Code,
  type DecodedOp,
  type EffectList,
  encodeMixedResult,
  type MixedResultShortener,
  mayMix,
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
 */
export function evaluateMixedOp(
  op: DecodedOp,
  trials: OpTrials,
  changes: readonly EffectList[],
  evaluator: Evaluator,
  budget: BatchBudget,
  shortener: MixedResultShortener,
): OpOutcome<Bytes, EffectList> | undefined {
  const trial = mayMix(op) ? trials.run(op, changes, evaluator) : undefined;
  if (trial === undefined) return undefined;
  const whole = encodeMixedResult(trial.revision, trial.exception);
  const { sent, logged, omitted } = shortener.shorten(whole, trial.stored);
  // The evaluator would take such a result for one that is not cached.
  if (sent.length > budget.keptReplyBytesMax) return undefined;
  const units = [new OpUnit(trial.edits, sent, Math.max(trial.readBytes, whole.length))];
  const evaluated = evaluator.evaluate({ ...request, units }, caller, budget);
  if (evaluated.replies[0]?.[0] !== '$') return undefined;
  budget.bytesLeft -= evaluated.bytes;
  budget.replyBytesLeft -= sent.length;
  // A transaction takes a revision even if it writes nothing.
  const own = trial.revision === 0 ? [] : [evaluated.changes[0] ?? []];
  return { code: Code.OK, group: 0, result: logged, changes: own, omitted };
}

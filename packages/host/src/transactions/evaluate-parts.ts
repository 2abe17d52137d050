/** Evaluates a shard's parts of a span in order, each of which sees the writes of those before. */
import { encodeEffectList, packSlots } from '@cashe/codec';
import type { Evaluator } from '@cashe/commands';
import { BatchBudget } from '../commands/work-budget.js';
import type { LongRun } from '../pauses/long-runs.js';
import { Division } from './division.js';
import type { PartRequest, PartResult, Vote } from './messages.js';
import { ownersIn, type SpanReplica } from './span-role.js';

interface EvaluatedParts extends Vote {
  /** The encoded effects, by position in the span. */
  readonly changes: readonly Uint8Array[];
  /** The range of the evaluator's publications that each position has made. */
  readonly published: ReadonlyMap<number, readonly [number, number]>;
}

const noEffects: Uint8Array = new Uint8Array(0);
const skipped: PartResult = { replies: [], missingScripts: [], slots: [], hasWritten: false };

/** Without `run`, returns the first part that needs a long run, if there is one. */
export function evaluateParts(
  replica: SpanReplica,
  evaluator: Evaluator,
  parts: readonly PartRequest[],
  run: LongRun | undefined,
): EvaluatedParts | PartRequest {
  const { access, commands, group, limits, store } = replica;
  const owners = ownersIn(replica);
  const changes = new Array<Uint8Array>((parts.at(-1)?.position ?? -1) + 1).fill(noEffects);
  const published = new Map<number, readonly [number, number]>();
  const results = parts.map(() => skipped);
  const shared = new BatchBudget(evaluator, commands, limits.roundBytesMax, Infinity);
  let slots: readonly number[] = [];
  for (const [at, part] of parts.entries()) {
    if (at > 0 && shared.isOverdue()) break;
    const { origin, position, request } = part;
    const divided = new Division(request, owners).parts;
    const own = divided.get(group);
    if (own === undefined || divided.size > 1) {
      if (slots.length === 0) slots = packSlots(store.slots.state.map);
      continue;
    }
    const caller = { authorizer: access.authorizer(origin), isReadOnly: false };
    const limit = commands.workLimit(origin, run);
    const budget = new BatchBudget(evaluator, commands, shared.bytesLeft, Infinity, limit);
    const firstPublication = evaluator.publications.length;
    const evaluated = evaluator.evaluate(request, caller, budget, true);
    if (evaluated.needsLongRun && run === undefined) return part;
    commands.makeRoomFor(evaluated.bytes);
    shared.bytesLeft -= evaluated.bytes;
    results[at] = { ...evaluated, slots: [...own.slots], hasWritten: evaluated.changes.length > 0 };
    changes[position] = encodeEffectList(evaluated.changes[0] ?? []);
    published.set(position, [firstPublication, evaluator.publications.length]);
  }
  return { changes, published, results, slots };
}

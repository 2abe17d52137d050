/** Evaluates a shard's parts of a span in order, each of which sees the writes of those before. */
import {
  type CommandUnit,
  EffectKind,
  type EffectList,
  encodeEffectList,
  type Origin,
  packSlots,
} from '@cashe/codec';
import { type Evaluator, isReadOnlyUnit, StagedUnit } from '@cashe/commands';
import { type LongRun, makeRoomToCopy } from '@cashe/host/executor';
import { Reservations } from '../commands/reservations.js';
import { BatchBudget } from '../commands/work-budget.js';
import { Division, type SlotOwners } from './division.js';
import type { PartRequest, PartResult, Vote } from './messages.js';
import { HELD_BYTES_MAX, SPAN_READ_BYTES_MAX } from './span.js';
import { ownersIn, type SpanReplica } from './span-role.js';

export interface Flush {
  readonly position: number;
  readonly origin: Origin;
  readonly effects: EffectList;
}

interface EvaluatedParts extends Vote {
  /** The encoded effects, by position in the span. */
  readonly changes: readonly Uint8Array[];
  /** The range of the evaluator's publications that each position has made. */
  readonly published: ReadonlyMap<number, readonly [number, number]>;
  readonly flushes: readonly Flush[];
}

/**
 * A pipeline's part ends once its replies and effects have this size. A shard also skips a
 * pipeline's unit for the same reasons as a round does, and if it is a long command.
 */
const PIPELINED_BYTES_TARGET: number = 1024 * 1024;
const noEffects: Uint8Array = new Uint8Array(0);
const skipped: PartResult = {
  replies: [],
  missingScripts: [],
  slots: [],
  hasWritten: false,
  hasTaken: false,
  errorUnlessTaken: '',
};

/** Without `run`, returns the first part that needs a long run, if there is one. */
export function evaluateParts(
  replica: SpanReplica,
  evaluator: Evaluator,
  parts: readonly PartRequest[],
  run: LongRun | undefined,
): EvaluatedParts | PartRequest {
  const { access, commands, limits, store } = replica;
  const owners = ownersIn(replica);
  const changes = new Array<Uint8Array>((parts.at(-1)?.positions.at(-1) ?? -1) + 1).fill(noEffects);
  const published = new Map<number, readonly [number, number]>();
  const flushes: Flush[] = [];
  const results = new Map<number, PartResult>();
  const reservations = new Reservations(commands.waiters);
  const shared = new BatchBudget(evaluator, commands, limits.roundBytesMax, Infinity);
  let hasForeignKey = false;
  for (const part of parts) {
    const { isPipelined, origin, positions } = part;
    const consumers = new Set(part.consumers);
    const mayWait = isPipelined && commands.waiters.holdsElements;
    const admits = mayWait ? reservations.admits.bind(reservations, origin) : undefined;
    const caller = { authorizer: access.authorizer(origin), isReadOnly: false, admits };
    const limit = commands.workLimit(origin, isPipelined ? undefined : run);
    const budget = new BatchBudget(evaluator, commands, shared.bytesLeft, Infinity, limit);
    // The coordinator keeps the replies that their sender holds out of the log.
    let bytes = part.request.held === undefined ? 0 : -HELD_BYTES_MAX;
    for (const [at, unit] of part.request.units.entries()) {
      if (bytes > PIPELINED_BYTES_TARGET || (results.size > 0 && shared.isOverdue())) break;
      const used = unit instanceof StagedUnit ? [] : ownSlotsOf(part, unit, owners);
      hasForeignKey ||= used === undefined;
      if (used === undefined) break;
      // Large replies are not worth logging, because reads can be sent again as a query.
      budget.replyBytesLeft =
        isPipelined && isReadOnlyUnit(unit) ? SPAN_READ_BYTES_MAX - bytes : Infinity;
      budget.bytesLeft = shared.bytesLeft;
      const position = positions[at]!;
      const firstPublication = evaluator.publications.length;
      const evaluated = evaluator.evaluate(
        { ...part.request, units: [unit] },
        consumers.has(position) ? { ...caller, mayTakeElsewhere: true } : caller,
        budget,
        true,
      );
      if (evaluated.needsLongRun && run === undefined && !isPipelined) return part;
      hasForeignKey ||= evaluated.crossing !== undefined;
      if (evaluated.crossing !== undefined) break;
      const { missingScripts, replies } = evaluated;
      const [change] = evaluated.changes;
      // A failed script may only have published.
      const hasWritten = change !== undefined || evaluated.scriptWrites === 'kept';
      const result = { replies, missingScripts, slots: used, hasWritten };
      results.set(position, { ...result, ...evaluator.reserveClaim });
      makeRoomToCopy(replica.nodeMemory, evaluated.bytes);
      shared.bytesLeft -= evaluated.bytes;
      bytes += evaluated.bytes;
      if (replies.length === 0) break;
      if (change !== undefined) changes[position] = encodeEffectList(change);
      if (change?.some(({ kind }) => kind === EffectKind.FLUSH))
        flushes.push({ position, origin, effects: change });
      published.set(position, [firstPublication, evaluator.publications.length]);
    }
  }
  const votes = parts.flatMap(({ positions }) => positions.map((at) => results.get(at) ?? skipped));
  const slots = hasForeignKey ? packSlots(store.slots.state.map) : [];
  return { changes, flushes, published, results: votes, slots };
}

/** The slots that the unit may use, or undefined if it lists a key of another shard. */
function ownSlotsOf(
  part: PartRequest,
  unit: CommandUnit,
  owners: SlotOwners,
): number[] | undefined {
  const { parts } = new Division(part.request, unit, owners);
  const own = parts.get(owners.home);
  return own === undefined || parts.size > 1 ? undefined : [...own.slots];
}

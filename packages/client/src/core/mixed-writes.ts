/**
 * Commands and key-value writes never share a batch, and each change of kind within a session costs
 * a commit. So if a queue alternates between them, calls of one kind overtake the calls on other
 * keys. See docs/internals/requests.md#order-of-calls.
 */
import type { NumberedBatch } from './batch.js';
import { KeyUses } from './key-uses.js';
import type { OpCall } from './op-call.js';

/** How far into a queue the next batch may reach. */
export const LOOKAHEAD_CALLS = 4096;
/** Fewer changes of kind cost little, so those calls keep their whole order. */
const CHANGES_MIN = 2;
/** More changes from key-value writes to commands would only queue up at the leader. */
const RETURNS_IN_FLIGHT_MAX = 2;

/**
 * Whether a command should wait for a response before it follows these batches. Calls that are sent
 * one by one as they arrive never meet in the queue, where they could be sorted by kind.
 */
export function alternatesTooOften(outstanding: readonly NumberedBatch[]): boolean {
  let returns = 0;
  let followsPlain = false;
  for (const { calls, state } of outstanding) {
    if (state !== 'live') continue;
    const { isEvaluated } = calls[0]!;
    if (isEvaluated && followsPlain) returns += 1;
    followsPlain = !isEvaluated;
  }
  return followsPlain && returns >= RETURNS_IN_FLIGHT_MAX;
}

export function alternates(calls: readonly OpCall[]): boolean {
  let changes = 0;
  for (let at = 1; at < calls.length && changes < CHANGES_MIN; at++) {
    if (calls[at]!.isEvaluated !== calls[at - 1]!.isEvaluated) changes += 1;
  }
  return changes >= CHANGES_MIN;
}

/**
 * Returns the calls with those of the next batch first. Key-value writes are preferred, because a
 * command often announces what one of them has stored.
 */
export function nextBatchFirst(
  calls: readonly OpCall[],
  mustWait: (call: OpCall) => boolean,
): OpCall[] {
  const plain = partition(calls, false, mustWait);
  return (plain[0].length > 0 ? plain : partition(calls, true, mustWait)).flat();
}

function partition(
  calls: readonly OpCall[],
  isEvaluated: boolean,
  mustWait: (call: OpCall) => boolean,
): [first: OpCall[], later: OpCall[]] {
  const [first, later]: [OpCall[], OpCall[]] = [[], []];
  const passed = new KeyUses();
  let isClosed = false;
  for (const call of calls) {
    const isFree =
      !isClosed &&
      call.isEvaluated === isEvaluated &&
      (later.length === 0 || (hasKeys(call) && !passed.includes(call))) &&
      !mustWait(call);
    (isFree ? first : later).push(call);
    if (isFree || isClosed) continue;
    passed.add(call);
    // An invalidation concerns the keys of later writes too.
    isClosed = call.isForAll;
  }
  return [first, later];
}

/** A command without keys, such as PUBLISH, is routed to slot 0. */
function hasKeys(call: OpCall): boolean {
  return !call.isForAll && (call.keys !== undefined || call.slot !== 0);
}

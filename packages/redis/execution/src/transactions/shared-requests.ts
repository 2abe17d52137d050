/** Shares the units of a span among the waiting requests. */
import { isCoordinated } from '@cashe/codec';
import type { QueuedWrite } from '@cashe/host/executor';
import { requestOf } from '../commands/replica-commands.js';
import { POSITIONS_MAX } from './messages.js';
import type { CoordinatedRequest } from './span.js';

/** The pipelines of a span share this many units, which bounds how long it holds the shards. */
const PIPELINED_UNITS_MAX = 2048;

export interface SharedRequest extends CoordinatedRequest {
  /** How many of its units the span may take. */
  readonly countMax: number;
}

export function sharedRequests(writes: readonly QueuedWrite[]): SharedRequest[] {
  const requests = writes.flatMap((write) =>
    write.ops.flatMap((op) => {
      if (op === undefined || !isCoordinated(op)) return [];
      op.request = requestOf(op);
      return op.request === undefined ? [] : { write, op, request: op.request };
    }),
  );
  // Each request gets an equal share of the units that shorter ones leave.
  const counts = requests.map(({ request }) => request.units.length).sort((a, b) => a - b);
  let left = PIPELINED_UNITS_MAX;
  let share = 1;
  for (const [at, count] of counts.entries()) {
    share = Math.max(share, Math.floor(left / (counts.length - at)));
    left -= Math.min(count, share);
  }
  let positionsLeft = POSITIONS_MAX;
  return requests.map((one) => {
    const countMax = Math.min(share, positionsLeft, one.request.units.length);
    positionsLeft -= countMax;
    return { ...one, countMax };
  });
}

/** Receives the traffic that a replica serves, for statistics and sampling. */
import {
  type Bytes,
  Code,
  type CommandRequest,
  type DecodedOp,
  type Origin,
  type ReadResult,
} from '@cashe/codec';
import type { Pause } from '../pauses/pauses.js';
import type { Clock } from '../ports.js';

export interface ActivityObserver {
  /** A batch was executed, `ms` after it reached this replica. Rejected ops are undefined. */
  served(
    ops: readonly (DecodedOp | undefined)[],
    ms: number,
    principal: string,
    results?: readonly ReadResult[],
  ): void;
  /** A command has read a key, which is given as the store holds it. */
  looked(found: boolean, key: Bytes): void;
  /**
   * The request's first `unitCount` Redis commands were evaluated. A MULTI transaction counts as
   * one.
   */
  evaluated(request: CommandRequest, unitCount: number): void;
  /** This leader has evaluated a command or script that flushes the databases. */
  flushing(origin: Origin, group: number, databases: readonly number[], keptLocks: number): void;
  /** An announced pause of this node has ended. */
  paused(pause: Pause): void;
}

interface Observed {
  readonly code: Code;
  /** Those of a read batch, one per op. */
  readonly results?: readonly ReadResult[];
}

/** Returns a callback that reports a successful batch, and then calls `done`. */
export function observed<Response extends Observed>(
  { activity, clock }: { readonly activity?: ActivityObserver | undefined; readonly clock: Clock },
  ops: readonly (DecodedOp | undefined)[],
  principal: string,
  done: (response: Response) => void,
): (response: Response) => void {
  if (activity === undefined) return done;
  const sinceMs = clock.nowMs();
  return (response) => {
    if (response.code === Code.OK)
      activity.served(ops, clock.nowMs() - sinceMs, principal, response.results);
    done(response);
  };
}

import type { ConnectionLimits } from '../../net/limits.js';
import type { CallLimits } from '../shared/limits.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** The limits that the Redis port has in common with the client port. They change at run time. */
export interface PortLimits extends ConnectionLimits, Pick<CallLimits, 'callDeadlineMs'> {
  /** A connection that is paused for its output is closed if it reads nothing for this long. */
  readonly outputStallMs: number;
  /** The quota for the input that all connections hold. */
  readonly traffic: { readonly totalBytesMax: number };
}

export interface RedisLimits {
  /** With this many commands or bytes awaiting their replies, a connection parses no more. */
  readonly pendingCommandsMax: number;
  readonly pendingBytesMax: number;
  /** A connection that cannot parse stops reading once it has buffered this much. */
  readonly unparsedBytesMax: number;
  /** The input that one transaction may hold, including script sources. */
  readonly transactionBytesMax: number;
  /** The input, and separately the output, that a connection may hold outside the quotas. */
  readonly freeBytes: number;
  /**
   * With more unsent output, a connection parses no more. It is large because some clients send a
   * whole pipeline before they read a reply.
   */
  readonly outputPauseBytes: number;
  /** A subscriber with more unsent output is disconnected. */
  readonly pushBytesMax: number;
  /** How long a closing connection waits for the client to read its replies. */
  readonly lingerMs: number;
  readonly scriptsMax: number;
  readonly scriptBytesMax: number;
  /** A request that takes longer is added to the slow log. */
  readonly slowMs: number;
  readonly slowEntriesMax: number;
}

export const defaultRedisLimits: RedisLimits = {
  pendingCommandsMax: 4096,
  pendingBytesMax: MIB,
  unparsedBytesMax: 64 * KIB,
  transactionBytesMax: 64 * MIB,
  freeBytes: 16 * KIB,
  outputPauseBytes: 64 * MIB,
  pushBytesMax: 32 * MIB,
  lingerMs: 2_000,
  scriptsMax: 4096,
  scriptBytesMax: 32 * MIB,
  slowMs: 100,
  slowEntriesMax: 128,
};

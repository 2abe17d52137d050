import type { RaftConfig } from './types.js';

type Optional =
  | 'tickMs'
  | 'lateTicksMax'
  | 'electionTicksLimit'
  | 'learnerBytesMax'
  | 'learnerTicksMax'
  | 'spareMessagesMax'
  | 'applyLagBytesMax';

/** The configuration that a caller provides. Settings that were added later are optional. */
export type RaftOptions = Omit<RaftConfig, Optional> & Partial<Pick<RaftConfig, Optional>>;

/** The defaults turn off adaptive election timeouts and the throttling of followers. */
export function withDefaults(options: RaftOptions): RaftConfig {
  return {
    ...options,
    tickMs: options.tickMs ?? 10,
    lateTicksMax: options.lateTicksMax ?? 4,
    electionTicksLimit: options.electionTicksLimit ?? options.electionTicksMax,
    learnerBytesMax: options.learnerBytesMax ?? options.inflightBytesMax,
    learnerTicksMax: options.learnerTicksMax ?? 6000,
    spareMessagesMax: options.spareMessagesMax ?? Number.POSITIVE_INFINITY,
    applyLagBytesMax: options.applyLagBytesMax ?? options.applyingBytesMax,
  };
}

/**
 * @deprecated No longer used: a learner has caught up when its log is within one election timeout
 * of the leader's. `Raft.mayVote` reports whether it has.
 */
export const CATCH_UP_ENTRIES_MAX = 256;

/**
 * The interfaces through which frontends and ports report metrics. Label values come from bounded
 * sets and never contain keys, addresses or principals; excess values are counted as `other`.
 */
import type { GapReason } from '@cashe/codec';
import type { RejectionReporter } from '../../net/rejections.js';

/** The frontend through which a call arrived. */
export type Frontend = 'session' | 'unary' | 'rest' | 'redis';

export interface CallReporter {
  /**
   * Records a call or Session batch that completed after `ms`. `verb` is the command (`get`,
   * `setMany`, `addMember` …) or the batch kind (`write`, `read`, `open`, `close`). `code` is the
   * error code, or `OK`.
   */
  responded(verb: string, code: string, ms: number): void;
}

/** The reporters given to the frontends; implemented in `call-metrics.ts`. */
export interface Reporters extends RejectionReporter {
  calls(frontend: Frontend): CallReporter;
  /** Records that a watcher was sent a gap event because it missed changes. */
  missed(reason: GapReason): void;
}

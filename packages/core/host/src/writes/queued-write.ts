import type { DecodedOp, LoggedRejection, Origin, WriteBatch, WriteResponse } from '@cashe/codec';

/** A batch the leader has checked and decoded. */
export interface QueuedWrite {
  readonly batch: WriteBatch;
  readonly origin: Origin;
  readonly ops: readonly (DecodedOp | undefined)[];
  readonly rejections: readonly (LoggedRejection & { readonly message: string })[];
  /** The log format that the ops need. */
  readonly format: number;
  /** The batch's cost in ops, counted against `entryOpsMax`. */
  readonly weight: number;
  /**
   * Whether the batch holds Redis commands, which the leader evaluates before it logs their
   * results.
   */
  readonly isEvaluated: boolean;
  /** Whether it has key-value ops beside its commands. */
  readonly isMixed?: boolean;
  /** The batch has been rejected, and only uses up its sequence number. */
  readonly isPlaceholder?: boolean;
  readonly crc: number;
  readonly deadlineMs: number;
  /** Responds to the caller, at the deadline at the latest. */
  readonly done: (response: WriteResponse) => void;
  /**
   * Releases the write's quota once it holds no resources, which may be long after its deadline.
   */
  readonly released: () => void;
}

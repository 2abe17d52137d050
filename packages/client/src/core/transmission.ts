import type { ReadAnswer, SessionAnswer, WriteAnswer } from '@cashe/codec';
import type { NumberedBatch, ReadBatchCalls } from './batch.js';

export type BatchResponse = WriteAnswer | ReadAnswer | SessionAnswer;

/** Gets either onResponse or onLost once per transmission, possibly preceded by onSilent. */
export interface TransmissionOwner {
  onResponse(transmission: Transmission, answer: BatchResponse): void;
  /** The link closed before the response arrived. */
  onLost(transmission: Transmission): void;
  /** The link has gone silent, and another one is available. */
  onSilent(transmission: Transmission): void;
}

/** One request sent on one link. */
export interface Transmission {
  /** Unique within the core, and increasing. */
  readonly id: number;
  readonly owner: TransmissionOwner;
  /** Undefined for a request that opens or closes a session. */
  readonly batch: NumberedBatch | ReadBatchCalls | undefined;
  /** The size that counts against the server's window. */
  readonly bytes: number;
  readonly sentMs: number;
}

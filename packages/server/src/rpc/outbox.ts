import { type Pieces, piecesBytes } from '@cashe/codec';
import {
  encodeFrame,
  frameBytesOf,
  type GroupedMessage,
  type StreamMessage,
} from './raft-codec.js';

/** Cleared slots are removed from the front of the queue array once this many have accumulated. */
const SENT_MAX = 1024;

type OutboxLimits = Readonly<{
  messageBytesMax: number;
  peerQueueBytesMax: number;
  peerUrgentBytesMax: number;
  frameBytesTarget: number;
  writeAheadBytesMax: number;
  writeAheadFramesMax: number;
}>;

/** Writes one frame to the stream, and calls `written` once the frame has been flushed. */
type WriteFrame = (frame: Pieces, written: () => void) => void;

/**
 * The send queue of one peer stream, with backpressure. Only a little data is passed to the stream
 * at a time. The rest waits here, where heartbeats and responses overtake log entries. Both queues
 * are bounded. A message that does not fit is dropped, and Raft resends it.
 */
export class Outbox {
  readonly #limits: OutboxLimits;
  readonly #write: WriteFrame;
  #urgent: GroupedMessage[] = [];
  #urgentBytes = 0;
  /** Queued AppendEntries requests, in order. Sent ones are cleared, to free their entries. */
  #bulk: (GroupedMessage | undefined)[] = [];
  #bulkHead = 0;
  #bulkBytes = 0;
  #aheadBytes = 0;
  #aheadFrames = 0;

  constructor(limits: OutboxLimits, write: WriteFrame) {
    this.#limits = limits;
    this.#write = write;
  }

  /** Bytes that are queued here or still unsent in the stream. */
  get bytes(): number {
    return this.#urgentBytes + this.#bulkBytes + this.#aheadBytes;
  }

  /** Queues a message. Returns false if it does not fit. */
  offer(group: number, message: StreamMessage): boolean {
    const bytes = frameBytesOf(message);
    const limits = this.#limits;
    if (message.kind === 'appendEntriesRequest') {
      if (bytes > limits.messageBytesMax) return false;
      if (this.#bulkBytes + bytes > limits.peerQueueBytesMax) return false;
      this.#bulk.push({ group, message });
      this.#bulkBytes += bytes;
      return true;
    }
    if (this.#urgentBytes + bytes > limits.peerUrgentBytesMax) return false;
    this.#urgent.push({ group, message });
    this.#urgentBytes += bytes;
    return true;
  }

  /** Discards the queued messages after the stream has closed. */
  close(): void {
    this.#urgent = [];
    this.#urgentBytes = 0;
    this.#bulk = [];
    this.#bulkHead = 0;
    this.#bulkBytes = 0;
  }

  /**
   * Writes queued messages until the stream holds its limit of unsent bytes or frames. The rest is
   * written as the stream drains.
   */
  flush(): void {
    const { writeAheadBytesMax, writeAheadFramesMax } = this.#limits;
    while (
      this.#aheadBytes < writeAheadBytesMax &&
      this.#aheadFrames < writeAheadFramesMax &&
      (this.#urgent.length > 0 || this.#bulkHead < this.#bulk.length)
    ) {
      const frame = encodeFrame(this.#take());
      const bytes = piecesBytes(frame);
      this.#aheadBytes += bytes;
      this.#aheadFrames++;
      this.#write(frame, () => this.#onWritten(bytes));
    }
  }

  #onWritten(bytes: number): void {
    this.#aheadBytes -= bytes;
    this.#aheadFrames--;
    this.flush();
  }

  /** Dequeues the next frame: all urgent messages, then AppendEntries up to the target size. */
  #take(): GroupedMessage[] {
    const messages = this.#urgent;
    let bytes = this.#urgentBytes;
    this.#urgent = [];
    this.#urgentBytes = 0;
    while (this.#bulkHead < this.#bulk.length) {
      const next = this.#bulk[this.#bulkHead]!;
      const nextBytes = frameBytesOf(next.message);
      if (messages.length > 0 && bytes + nextBytes > this.#limits.frameBytesTarget) break;
      messages.push(next);
      bytes += nextBytes;
      this.#bulkBytes -= nextBytes;
      this.#bulk[this.#bulkHead++] = undefined;
    }
    this.#compact();
    return messages;
  }

  #compact(): void {
    if (this.#bulkHead === this.#bulk.length) this.#bulk = [];
    else if (this.#bulkHead < SENT_MAX) return;
    else this.#bulk = this.#bulk.slice(this.#bulkHead);
    this.#bulkHead = 0;
  }
}

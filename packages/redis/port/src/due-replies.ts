/**
 * Writes a connection's replies in order. Replies that follow a deferred command wait here until
 * the connection has run that command. See docs/internals/commands.md#pipelines.
 */
import { binaryOfReply } from '@cashe/codec';
import { execAbort, WATCH_LOST } from '@cashe/commands';
import { encodeError } from './error-replies.js';
import { isHousekeeping, isWorkerTransaction } from './housekeeping.js';
import { type DeferredCommand, PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';

type Due = PendingUnit | DeferredCommand;

const LOST_WATCH = encodeError(execAbort(WATCH_LOST));

export class DueReplies {
  /** The size of the waiting units' replies. */
  replyBytes = 0;
  readonly #owner: PipelineOwner;
  readonly #onWritten: (due: Due) => void;
  #queue: Due[] = [];
  #next = 0;
  #isRunning = false;

  constructor(owner: PipelineOwner, onWritten: (due: Due) => void) {
    this.#owner = owner;
    this.#onWritten = onWritten;
  }

  get last(): Due | undefined {
    return this.#queue.at(-1);
  }

  /** Whether `advance` has something to do. */
  get isReady(): boolean {
    return this.#queue.length > 0 && !this.#isRunning;
  }

  /** Takes a unit that has its reply, with the deferred commands behind it. */
  addUnit(unit: PendingUnit): void {
    if (this.#queue.length === 0) {
      this.#write(unit);
    } else {
      this.replyBytes += unit.reply!.length;
      this.#queue.push(unit);
    }
    if (unit.deferred !== undefined) for (const one of unit.deferred) this.addCommand(one);
  }

  addCommand(command: DeferredCommand): void {
    this.#queue.push(command);
  }

  /** Writes the next unit's reply, or starts the next command. */
  advance(): void {
    const owner = this.#owner;
    const due = this.#queue[this.#next]!;
    if (due instanceof PendingUnit) {
      this.#shift();
      this.replyBytes -= due.reply!.length;
      this.#write(due);
      owner.tracking?.flush();
      return;
    }
    this.#isRunning = true;
    due.run((reply) => {
      this.#isRunning = false;
      this.#shift();
      this.#onWritten(due);
      owner.write((due.isMuted ? '' : reply) + due.after);
      owner.resume();
    });
  }

  #shift(): void {
    if (2 * ++this.#next < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#next);
    this.#next = 0;
  }

  #write(unit: PendingUnit): void {
    const owner = this.#owner;
    const hasLostWatch = unit.watches.length > 0 && unit.reply === LOST_WATCH;
    const mayRepeat = hasLostWatch ? isWorkerTransaction : isHousekeeping;
    const isFailure = (unit.hasFailed || hasLostWatch) && unit.done === undefined && !unit.isMuted;
    const reply = isFailure
      ? owner.dueError(binaryOfReply(unit.reply!), mayRepeat(unit.commands))
      : unit.reply!;
    this.#onWritten(unit);
    if (unit.before !== '') owner.write(unit.before);
    if (unit.done !== undefined) unit.done(binaryOfReply(reply));
    else if (!unit.isMuted) owner.write(reply);
    if (unit.after !== '') owner.write(unit.after);
    owner.tracking?.replied(unit);
  }
}

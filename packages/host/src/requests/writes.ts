/**
 * Writes on their way into the log: a bounded queue of batches and commands, the builder that
 * turns them into entries, and those that wait for their entry to be applied (R29).
 */
import {
  Code,
  type DecodedOp,
  type DerivedLimits,
  type EntryCommand,
  type EntryPayload,
  encodeEntry,
  formatVersionOf,
  type KeySpan,
  type OpException,
  type Origin,
  Outcome,
  type StateDigest,
  type Verdict,
  type WriteAnswer,
  type WriteBatch,
} from '@cashe/codec';
import type { LogIndex, Term } from '@cashe/raft';
import type { AppliedEntry, BatchResponse, DecodedEntry } from '@cashe/store';
import type { HostConfig } from '../loop/host-config.js';
import { Deadlines } from './deadlines.js';

/** What became of a command (session, node record): outcome first, detail after. */
export interface CommandResult {
  readonly code: Code;
  readonly outcome: Outcome;
  readonly message: string;
  /** Index of the entry that carried it, when committed: ids are made of it (R8, R14). */
  readonly index: LogIndex;
}

/** A batch the leader has checked and decoded. */
export interface QueuedWrite {
  readonly batch: WriteBatch;
  readonly origin: Origin;
  readonly ops: readonly (DecodedOp | undefined)[];
  readonly verdicts: readonly (Verdict & { readonly message: string })[];
  /** The oldest format of entries that has the ops. */
  readonly format: number;
  /** As how many ops they count. */
  readonly weight: number;
  readonly crc: number;
  readonly deadlineMs: number;
  /** The caller is told, at its deadline at the latest. */
  readonly done: (answer: WriteAnswer) => void;
  /** Nothing is held for it any more, which may be long after its deadline. */
  readonly released: () => void;
}

interface QueuedCommand {
  readonly command: EntryCommand;
  readonly deadlineMs: number;
  readonly done: (result: CommandResult) => void;
}

/** What the leader adds to the next entry. */
export interface EntryStamp {
  readonly clusterTimeMs: number;
  readonly restartLeases: boolean;
  readonly recencyHints: readonly KeySpan[];
  readonly digest: StateDigest | undefined;
}

/** An encoded entry and who waits for it. */
export interface BuiltEntry {
  readonly data: Uint8Array;
  readonly decoded: DecodedEntry;
  readonly writes: readonly QueuedWrite[];
  readonly command: QueuedCommand | undefined;
}

interface Waiter extends BuiltEntry {
  readonly term: Term;
}

export class Writes {
  readonly #config: HostConfig;
  #queue: QueuedWrite[] = [];
  #head = 0;
  #queueBytes = 0;
  #commands: QueuedCommand[] = [];
  readonly #waiters: Map<LogIndex, Waiter> = new Map();
  readonly #deadlines = new Deadlines();
  /** Told at their deadline, while what they asked for may still be carried out. */
  readonly #told: Set<QueuedWrite | QueuedCommand> = new Set();

  constructor(config: HostConfig) {
    this.#config = config;
  }

  get hasQueued(): boolean {
    return this.#queue.length > this.#head || this.#commands.length > 0;
  }

  /** False when the queue is full: the caller answers BUSY. */
  push(write: QueuedWrite): boolean {
    const queued = this.#queue.length - this.#head;
    const bytes = this.#queueBytes + write.batch.ops.length;
    if (queued >= this.#config.proposalsMax) return false;
    if (bytes > this.#config.proposalBytesMax && queued > 0) return false;
    this.#queue.push(write);
    this.#queueBytes = bytes;
    this.#deadlines.note(write.deadlineMs);
    return true;
  }

  pushCommand(
    command: EntryCommand,
    deadlineMs: number,
    done: (result: CommandResult) => void,
  ): boolean {
    if (this.#commands.length >= this.#config.proposalsMax) return false;
    this.#commands.push({ command, deadlineMs, done });
    this.#deadlines.note(deadlineMs);
    return true;
  }

  /**
   * Answers everybody whose deadline is over, also while nothing can be proposed, commits or is
   * applied. `held`: entries that are built but not appended, whose outcome is open as well.
   */
  expire(nowMs: number, held: readonly BuiltEntry[]): void {
    if (!this.#deadlines.areDue(nowMs)) return;
    const isAwaited = (one: QueuedWrite | QueuedCommand): boolean =>
      this.#deadlines.awaits(one, nowMs);
    const queue = this.#queue.slice(this.#head);
    const commands = this.#commands;
    this.#queue = queue.filter(isAwaited);
    this.#head = 0;
    this.#queueBytes = this.#queue.reduce((sum, { batch }) => sum + batch.ops.length, 0);
    this.#commands = commands.filter(isAwaited);
    for (const write of queue) {
      if (write.deadlineMs <= nowMs)
        this.#answerWrite(write, rejectedWrite(write, TOO_LATE, UNSENT));
    }
    for (const command of commands) {
      if (command.deadlineMs <= nowMs) command.done(rejectedCommand(TOO_LATE, UNSENT));
    }
    for (const entry of [...this.#waiters.values(), ...held]) this.#tellLate(entry, nowMs);
  }

  #tellLate({ writes, command }: BuiltEntry, nowMs: number): void {
    for (const write of writes) {
      if (this.#told.has(write) || this.#deadlines.awaits(write, nowMs)) continue;
      this.#told.add(write);
      write.done(writeResponse(write, TOO_LATE, Outcome.UNKNOWN, UNAPPLIED));
    }
    if (command === undefined || this.#told.has(command)) return;
    if (this.#deadlines.awaits(command, nowMs)) return;
    this.#told.add(command);
    command.done({ code: TOO_LATE, outcome: Outcome.UNKNOWN, message: UNAPPLIED, index: 0 });
  }

  #answerWrite(write: QueuedWrite, answer: WriteAnswer): void {
    write.released();
    if (!this.#told.delete(write)) write.done(answer);
  }

  #answerCommand(command: QueuedCommand | undefined, result: CommandResult): void {
    if (command !== undefined && !this.#told.delete(command)) command.done(result);
  }

  /**
   * Takes what is queued into entries: batches into as few as the limits allow, each command into
   * one of its own.
   * `permit` gives a verdict to each op that may not be executed: as late as that, so that the
   * policy in force decides and not the one from when the batch came (R40).
   */
  take(
    limits: DerivedLimits,
    stamp: (roomBytes: number) => EntryStamp,
    permit: (write: QueuedWrite) => QueuedWrite,
  ): BuiltEntry[] {
    const built: BuiltEntry[] = [];
    // Commands take at most half of a step, so that they cannot starve batches.
    while (built.length < this.#config.entriesPerStepMax / 2) {
      const command = this.#commands.shift();
      if (command === undefined) break;
      built.push(buildEntry([], command, stamp(0)));
    }
    while (built.length < this.#config.entriesPerStepMax) {
      const writes = this.#takeBatches(limits, permit);
      if (writes.length === 0) break;
      const used = writes.reduce((sum, write) => sum + sizeOf(write), HEADER_BYTES);
      built.push(buildEntry(writes, undefined, stamp(limits.entryBytesMax - used)));
    }
    return built;
  }

  #takeBatches(limits: DerivedLimits, permit: (write: QueuedWrite) => QueuedWrite): QueuedWrite[] {
    const writes: QueuedWrite[] = [];
    let bytes = 0;
    let weight = 0;
    while (this.#head < this.#queue.length) {
      const next = permit(this.#queue[this.#head] as QueuedWrite);
      this.#queue[this.#head] = next;
      const size = sizeOf(next);
      if (writes.length > 0 && bytes + size > limits.entryBytesMax - HEADER_BYTES) break;
      if (writes.length > 0 && weight + next.weight > this.#config.entryOpsMax) break;
      this.#head += 1;
      this.#queueBytes -= next.batch.ops.length;
      writes.push(next);
      bytes += size;
      weight += next.weight;
    }
    // What was taken must not stay referenced when the queue never runs empty.
    if (this.#head * 2 >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    return writes;
  }

  /** The entries were appended from `firstIndex` on. */
  appended(built: readonly BuiltEntry[], term: Term, firstIndex: LogIndex): void {
    for (const [i, { data, decoded, writes, command }] of built.entries()) {
      this.#waiters.set(firstIndex + i, { data, decoded, writes, command, term });
    }
  }

  /** The core did not append: nothing happened to any of them. */
  refuse(built: readonly BuiltEntry[], code: Code, message: string): void {
    for (const entry of built) {
      for (const write of entry.writes) {
        this.#answerWrite(write, rejectedWrite(write, code, message));
      }
      this.#answerCommand(entry.command, rejectedCommand(code, message));
    }
  }

  /** Refuses everything queued and not yet proposed. */
  rejectQueued(code: Code, message: string): void {
    const queued = this.#queue.slice(this.#head);
    const commands = this.#commands;
    this.#queue = [];
    this.#head = 0;
    this.#queueBytes = 0;
    this.#commands = [];
    for (const write of queued) this.#answerWrite(write, rejectedWrite(write, code, message));
    for (const command of commands) command.done(rejectedCommand(code, message));
  }

  /** What the leader decoded for the entry committed at `index`, when it is still that entry. */
  decodedAt(index: LogIndex, term: Term): DecodedEntry | undefined {
    const waiter = this.#waiters.get(index);
    return waiter !== undefined && waiter.term === term ? waiter.decoded : undefined;
  }

  /** The entry of `term` at `index` was applied (R29: another term proves "not committed"). */
  applied(index: LogIndex, term: Term, result: AppliedEntry | undefined): void {
    const waiter = this.#waiters.get(index);
    if (waiter === undefined) return;
    this.#waiters.delete(index);
    if (waiter.term !== term || result === undefined) {
      this.refuse([waiter], Code.NOT_LEADER, 'another leader wrote this log position');
      return;
    }
    for (const [i, write] of waiter.writes.entries()) {
      this.#answerWrite(write, responseOf(write, result.answers[i] as BatchResponse));
    }
    this.#answerCommand(waiter.command, commandResponse(result, index));
  }

  /**
   * Leadership was lost: what was appended may or may not commit. The waiters stay no longer; a
   * retransmission with the same number finds out (R15).
   */
  abandon(): void {
    const waiters = [...this.#waiters.values()];
    this.#waiters.clear();
    const message = 'leadership was lost after the batch was proposed';
    for (const waiter of waiters) {
      for (const write of waiter.writes) {
        const answer = writeResponse(write, Code.UNKNOWN_OUTCOME, Outcome.UNKNOWN, message);
        this.#answerWrite(write, answer);
      }
      this.#answerCommand(waiter.command, {
        code: Code.UNKNOWN_OUTCOME,
        outcome: Outcome.UNKNOWN,
        message,
        index: 0,
      });
    }
  }
}

const TOO_LATE = Code.DEADLINE_EXCEEDED;
const UNSENT = 'deadline passed before proposing';
const UNAPPLIED = 'deadline passed before the entry was applied';

/** Upper bounds of what the header adds: itself without hints, an envelope, a verdict. */
const HEADER_BYTES = 64;
const ENVELOPE_BYTES = 192;
const VERDICT_BYTES = 16;

function sizeOf(write: QueuedWrite): number {
  return write.batch.ops.length + ENVELOPE_BYTES + write.verdicts.length * VERDICT_BYTES;
}

function buildEntry(
  writes: readonly QueuedWrite[],
  command: QueuedCommand | undefined,
  stamp: EntryStamp,
): BuiltEntry {
  const payload: EntryPayload = {
    header: {
      formatVersion: Math.max(
        formatVersionOf(command?.command),
        ...writes.map((write) => write.format),
      ),
      clusterTimeMs: stamp.clusterTimeMs,
      restartLeases: stamp.restartLeases,
      envelopes: writes.map(envelopeOf),
      recencyHints: stamp.recencyHints,
      digest: stamp.digest,
      command: command?.command,
    },
    batches: writes.map((write) => write.batch.ops),
  };
  const decoded = { payload, ops: writes.map((write) => write.ops) };
  return { data: encodeEntry(payload), decoded, writes, command };
}

function envelopeOf(write: QueuedWrite): EntryPayload['header']['envelopes'][number] {
  const { batch } = write;
  return {
    session: batch.session,
    sequence: batch.sequence,
    firstOutstanding: batch.firstOutstanding,
    crc: write.crc,
    principal: write.origin.principal,
    opCount: write.ops.length,
    verdicts: write.verdicts,
  };
}

/** An entry that only carries the clock (and hints, digest). */
export function clockEntry(stamp: EntryStamp): BuiltEntry {
  return buildEntry([], undefined, stamp);
}

function writeResponse(
  write: { readonly batch: WriteBatch },
  code: Code,
  outcome: Outcome,
  message: string,
): WriteAnswer {
  return {
    kind: 'write',
    transmission: write.batch.transmission,
    code,
    outcome,
    message,
    firstRevision: 0,
    exceptions: [],
  };
}

/** An answer to a batch that was not, and through this transmission never will be, executed. */
export function rejectedWrite(
  write: { readonly batch: WriteBatch },
  code: Code,
  message: string,
): WriteAnswer {
  return writeResponse(write, code, Outcome.NOT_COMMITTED, message);
}

export function rejectedCommand(code: Code, message: string): CommandResult {
  return { code, outcome: Outcome.NOT_COMMITTED, message, index: 0 };
}

function commandResponse(result: AppliedEntry, index: LogIndex): CommandResult {
  const answer = result.command ?? { code: Code.OK, message: '' };
  const outcome = answer.code === Code.OK ? Outcome.COMMITTED : Outcome.NOT_COMMITTED;
  return { code: answer.code, outcome, message: answer.message, index };
}

/** What the session table says of a batch. */
export function responseOf(
  write: Pick<QueuedWrite, 'batch' | 'verdicts'>,
  answer: BatchResponse,
): WriteAnswer {
  if (answer.code !== Code.OK) {
    return rejectedWrite(write, answer.code, REJECTIONS[answer.code] ?? '');
  }
  return {
    kind: 'write',
    transmission: write.batch.transmission,
    code: Code.OK,
    outcome: Outcome.COMMITTED,
    message: '',
    firstRevision: answer.firstRevision,
    exceptions:
      write.verdicts.length === 0 ? answer.exceptions : explained(answer.exceptions, write),
  };
}

/**
 * Puts the leader's own words to the ops it refused: they name the limit or the right. The batch
 * may have been executed by an earlier transmission, when other ops were refused, or none.
 */
function explained(
  exceptions: readonly OpException[],
  write: Pick<QueuedWrite, 'verdicts'>,
): OpException[] {
  const verdicts = new Map(write.verdicts.map((verdict) => [verdict.index, verdict]));
  return exceptions.map((exception) => {
    const verdict = verdicts.get(exception.index);
    return verdict?.code === exception.code
      ? { ...exception, message: verdict.message }
      : exception;
  });
}

const REJECTIONS: Partial<Record<Code, string>> = {
  [Code.SESSION_UNKNOWN]: 'no such session: closed, or evicted while idle',
  [Code.STALE]: 'the sequence is below first_outstanding',
  [Code.TOO_MANY]: "the sequence is beyond the session's window",
  [Code.SESSION_CONFLICT]: 'the sequence was used for other bytes, or by another principal',
  [Code.OUT_OF_ORDER]: 'an earlier sequence is missing',
  [Code.RESOURCE_EXHAUSTED]: 'the sessions of this group remember too much',
};

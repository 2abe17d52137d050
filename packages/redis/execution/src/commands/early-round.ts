/**
 * Decides which batches may join a round that is evaluated while other entries are in flight, and
 * collects the premises that `apply` checks. See docs/internals/commands.md#early-rounds.
 */
import type { Bytes, CommandRequest, CommandUnit, RoundPremises } from '@cashe/codec';
import { type Evaluator, waiterIdOf } from '@cashe/commands';
import type { LogIndex } from '@cashe/raft';
import { type RecordingView, type RoundAdmission, seenKeyBytesMax } from '@cashe/store';

/** The part of an entry that its premises may take. */
export const PREMISES_BYTES_MAX: number = 64 * 1024;

export class EarlyRound {
  /** The index of the last entry in flight. */
  readonly afterIndex: LogIndex;
  readonly view: RecordingView;
  /** The sessions as they will be if all entries in flight take effect. */
  readonly admission: RoundAdmission;
  /** Called when the round's entry has been applied. */
  readonly onEnd: (isAccepted: boolean) => void;
  readonly #isContended: (key: Bytes) => boolean;
  #hasStopped = false;
  #checkedKeys = 0;
  #checkedBytes = 0;
  /** The premises of the batches that have joined. */
  #keptKeys = 0;
  #roomBytes = 0;
  #roomEntries = 0;

  constructor(
    afterIndex: LogIndex,
    view: RecordingView,
    admission: RoundAdmission,
    isContended: (key: Bytes) => boolean,
    onEnd: (isAccepted: boolean) => void,
  ) {
    this.onEnd = onEnd;
    this.afterIndex = afterIndex;
    this.view = view;
    this.admission = admission;
    this.#isContended = isContended;
  }

  get hasStopped(): boolean {
    return this.#hasStopped;
  }

  /** Ends the round before a batch that has to wait for the entries in flight. */
  stop(): void {
    this.#hasStopped = true;
  }

  /**
   * Whether the request may be evaluated. WATCH, blocked clients and the feed of changed keys have
   * state on the leader, which `apply` cannot check.
   */
  mayEvaluate({ units, writer }: CommandRequest): boolean {
    if (writer) return false;
    // `mayKeep` would discard the call, and with it the local variables of its library.
    if (units.some(callsFunction)) return false;
    return units.every((unit) => unit.watches.length === 0 && waiterIdOf(unit) === undefined);
  }

  /** Whether premises can express all that the commands have seen, and are likely to hold. */
  mayKeep({ neededRoom }: Evaluator): boolean {
    const { view } = this;
    if (view.sawMore) return false;
    if (neededRoom.bytes > view.bytesLeft || neededRoom.entries > view.entriesLeft) return false;
    for (; this.#checkedKeys < view.seen.length; this.#checkedKeys++) {
      const seen = view.seen[this.#checkedKeys]!;
      this.#checkedBytes += seenKeyBytesMax(seen);
      if (this.#checkedBytes > PREMISES_BYTES_MAX || this.#isContended(seen.key)) return false;
    }
    return true;
  }

  /** Called when a batch has joined the round. */
  keep({ neededRoom }: Evaluator): void {
    this.#keptKeys = this.view.seen.length;
    this.#roomBytes = neededRoom.bytes;
    this.#roomEntries = neededRoom.entries;
  }

  premises(): RoundPremises {
    const keys = this.view.seen.slice(0, this.#keptKeys);
    return { keys, roomBytes: this.#roomBytes, roomEntries: this.#roomEntries };
  }
}

function callsFunction({ commands }: CommandUnit): boolean {
  for (const args of commands) {
    const name = args[0]!;
    if ((name[0] === 'f' || name[0] === 'F') && /^fcall/i.test(name)) return true;
  }
  return false;
}

/**
 * How a replica catches up that has no vote yet: nobody waits for it, but for the other groups of
 * its node, which may have moved there a moment ago. So it rests for longer than it worked, and
 * takes no further entries then, nor with many to apply; its leader sends no more until it does.
 * That ends after a minute: with more writes than it can take in that way it never got its vote.
 */
import type { Entry, LogIndex } from '@cashe/raft';
import type { PeerMessage } from '../ports.js';
import type { CommittedEntries } from './committed-entries.js';
import type { ReplicaContext } from './replica-context.js';

type Context = Pick<ReplicaContext, 'clock' | 'config'>;

/** An eighth of the time is its own to apply in; to receive and log takes about as much again. */
export const REST_PER_WORK = 7;
/** A call of another group passes several turns of the node, and waits for a step in each. */
const PACED_STEP_MS = 1;
const PACED_STEP_BYTES = 32 * 1024;

export class CatchUp {
  #sinceMs: number | undefined;
  #isThrottled = false;
  #restsUntilMs = 0;

  get isThrottled(): boolean {
    return this.#isThrottled;
  }

  /** Once per tick; `isPatient`: it has no vote, but its node has one in another group. */
  tick(isPatient: boolean, appliedIndex: LogIndex, { clock, config }: Context): void {
    const nowMs = clock.nowMs();
    const pacedMs = config.learnerTicksMax * config.tickMs;
    // The wait for a snapshot has bounds of its own.
    if (appliedIndex === 0) this.#sinceMs = undefined;
    this.#sinceMs = isPatient ? (this.#sinceMs ?? nowMs) : undefined;
    this.#isThrottled = this.#sinceMs !== undefined && nowMs - this.#sinceMs < pacedMs;
  }

  #rests(nowMs: number): boolean {
    return this.#isThrottled && nowMs < this.#restsUntilMs;
  }

  /** Something is to be applied at once; while it rests, the next tick is soon enough. */
  hasWork({ hasSome }: CommittedEntries, { clock }: Context): boolean {
    return hasSome && !this.#rests(clock.nowMs());
  }

  /** One bounded step; returns how many entries it was. */
  apply(committed: CommittedEntries, context: Context, apply: (entry: Entry) => void): number {
    if (!this.hasWork(committed, context)) return 0;
    const { clock, config } = context;
    const fromMs = clock.nowMs();
    const stepMs = this.#isThrottled ? PACED_STEP_MS : config.applyStepMs;
    const isOver = (): boolean => clock.nowMs() >= fromMs + stepMs;
    const count = committed.apply(config.appliedOpsPerStepMax, isOver, apply);
    const toMs = clock.nowMs();
    this.#restsUntilMs = toMs + REST_PER_WORK * (toMs - fromMs);
    return count;
  }

  /** What is to be stepped now, taken from the inbox. */
  take(inbox: PeerMessage[], { bytes }: CommittedEntries, context: Context): PeerMessage[] {
    const { inboxPerStepMax: countMax, learnerBytesMax } = context.config;
    const isBehind = this.#isThrottled && bytes > learnerBytesMax;
    if (!isBehind && !this.#rests(context.clock.nowMs())) {
      return inbox.splice(0, this.#isThrottled ? Math.min(countMax, portionOf(inbox)) : countMax);
    }
    // All appends keep their order: an empty one asks whether those before it have come.
    const waiting = inbox.filter(isAppend);
    const others = inbox.filter((message) => !isAppend(message));
    inbox.splice(0, inbox.length, ...waiting, ...others.slice(countMax));
    return others.slice(0, countMax);
  }
}

/** How many of the messages make one step. */
function portionOf(inbox: readonly PeerMessage[]): number {
  let bytes = 0;
  const last = inbox.findIndex((message) => {
    if (message.kind !== 'appendEntriesRequest') return false;
    for (const { data } of message.entries) bytes += data.length;
    return bytes >= PACED_STEP_BYTES;
  });
  return last < 0 ? inbox.length : last + 1;
}

function isAppend({ kind }: PeerMessage): boolean {
  return kind === 'appendEntriesRequest';
}

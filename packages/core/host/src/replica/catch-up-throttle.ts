/**
 * Throttles a learner's catch-up. No commit waits for a learner, but commits do wait for the other
 * groups on its node. So the learner sleeps for longer than it works, and accepts no appends while
 * it sleeps or has a large apply backlog, which backpressures its leader. Throttling ends after a
 * minute, because under heavy writes a throttled learner would never catch up.
 */
import type { AppendEntriesRequest, Entry, LogIndex } from '@cashe/raft';
import type { ReplicaContext } from '../context/replica-context.js';
import type { PeerMessage } from '../ports.js';
import { SLEEP_PER_WORK } from '../snapshot/throttle.js';
import type { CommittedEntries } from '../writes/committed-entries.js';

type Context = Pick<ReplicaContext, 'clock' | 'config'>;

/**
 * Time and byte limits on a throttled learner's work per main loop iteration. They are small,
 * because a request to another group spans several iterations and is delayed by that work in each.
 */
const THROTTLED_STEP_MS = 1;
const THROTTLED_STEP_BYTES = 32 * 1024;

export class CatchUp {
  #sinceMs: number | undefined;
  #isThrottled = false;
  #sleepsUntilMs = 0;

  get isThrottled(): boolean {
    return this.#isThrottled;
  }

  /**
   * Called once per tick. `mayThrottle` means that this replica is a learner and its node votes in
   * another group.
   */
  tick(mayThrottle: boolean, appliedIndex: LogIndex, { clock, config }: Context): void {
    const nowMs = clock.nowMs();
    const throttledMs = config.learnerTicksMax * config.tickMs;
    // Time spent waiting for the first snapshot does not count towards the time limit on
    // throttling.
    if (appliedIndex === 0) this.#sinceMs = undefined;
    this.#sinceMs = mayThrottle ? (this.#sinceMs ?? nowMs) : undefined;
    this.#isThrottled = this.#sinceMs !== undefined && nowMs - this.#sinceMs < throttledMs;
  }

  #isSleeping(nowMs: number): boolean {
    return this.#isThrottled && nowMs < this.#sleepsUntilMs;
  }

  /**
   * Whether there are entries to apply now. While the replica sleeps, they wait for a later tick.
   */
  hasWork({ hasReady }: CommittedEntries, { clock }: Context): boolean {
    return hasReady && !this.#isSleeping(clock.nowMs());
  }

  /** Applies one bounded batch of entries and returns their count. */
  apply(
    committed: CommittedEntries,
    context: Context,
    apply: (entry: Entry) => void,
    untilMs = 0,
  ): number {
    if (!this.hasWork(committed, context)) return 0;
    const { clock, config } = context;
    const fromMs = clock.nowMs();
    const stepMs = this.#isThrottled
      ? THROTTLED_STEP_MS
      : Math.max(config.applyStepMs, untilMs - fromMs);
    const isOver = (): boolean => clock.nowMs() >= fromMs + stepMs;
    const count = committed.apply(config.appliedOpsPerStepMax, isOver, apply);
    const toMs = clock.nowMs();
    this.#sleepsUntilMs = toMs + SLEEP_PER_WORK * (toMs - fromMs);
    return count;
  }

  /** Removes and returns the inbox messages to process in this loop iteration. */
  take(inbox: PeerMessage[], { bytes }: CommittedEntries, context: Context): PeerMessage[] {
    const { inboxPerStepMax: countMax, learnerBytesMax } = context.config;
    const isBehind = this.#isThrottled ? bytes > learnerBytesMax : isFlooded(inbox, bytes, context);
    if (!isBehind && !this.#isSleeping(context.clock.nowMs())) {
      return inbox.splice(
        0,
        this.#isThrottled ? Math.min(countMax, throttledCount(inbox)) : countMax,
      );
    }
    // Leave all appends in the inbox, in order. Even an empty append must wait, because it would
    // fail the log consistency check if it overtook earlier ones.
    const waiting = inbox.filter(isAppend);
    const others = inbox.filter((message) => !isAppend(message));
    inbox.splice(0, inbox.length, ...waiting, ...others.slice(countMax));
    return others.slice(0, countMax);
  }
}

/**
 * Whether the next append only replays committed entries while many wait to be applied. Leaving it
 * in the inbox fills the leader's window, so the backlog stays small and no commit waits for it.
 */
function isFlooded(
  inbox: readonly PeerMessage[],
  backlogBytes: number,
  { config }: Context,
): boolean {
  if (backlogBytes <= config.applyingBytesMax / 2) return false;
  const next = inbox.find(isAppend);
  return next !== undefined && next.prevLogIndex < next.leaderCommit;
}

/** How many inbox messages a throttled learner may process in one main loop iteration. */
function throttledCount(inbox: readonly PeerMessage[]): number {
  let bytes = 0;
  const last = inbox.findIndex((message) => {
    if (message.kind !== 'appendEntriesRequest') return false;
    for (const { data } of message.entries) bytes += data.length;
    return bytes >= THROTTLED_STEP_BYTES;
  });
  return last < 0 ? inbox.length : last + 1;
}

function isAppend(message: PeerMessage): message is AppendEntriesRequest {
  return message.kind === 'appendEntriesRequest';
}

/** What `--follow` tells the operator. Only one line contains the words "in sync". */
import { quantity } from '@cashe/codec';

/** Without a write for this long, the writers have probably stopped. */
export const QUIET_MS = 1000;
/** "In sync" is withdrawn when the last confirmation is older than this. */
const CONFIRMED_MS = 2000;
/** A primary that cannot be asked confirms only with its pings, every 10 s by default. */
const INDIRECTLY_CONFIRMED_MS = 15_000;

/** Times are on the `performance.now()` clock. */
interface FollowState {
  /** Why the last round failed, or proved nothing. */
  readonly problem: string | undefined;
  /** Cashe has every write that the primary had at this time. */
  readonly confirmedAtMs: number;
  readonly isIndirect: boolean;
  readonly writtenAtMs: number;
  /** When the key counts were last compared. */
  readonly countedAtMs: number;
  readonly waitingKeys: number;
  readonly isScanning: boolean;
  /** The number of keys and other things that were left out or differ. */
  readonly lossCount: number;
}

interface StatusLine {
  /** A line of another kind is printed at once. */
  readonly kind: string;
  readonly text: string;
}

export const IN_SYNC = 'in sync';

export function statusLine(state: FollowState, nowMs: number): StatusLine {
  const { problem, confirmedAtMs, writtenAtMs, waitingKeys, lossCount } = state;
  const lag = `lag ${((nowMs - confirmedAtMs) / 1000).toFixed(1)} s`;
  const outOfSync = (reason: string): StatusLine => ({
    kind: reason,
    text: `out of sync: ${reason} (${lag})`,
  });
  if (problem !== undefined) return outOfSync(problem);
  if (state.isScanning) return outOfSync('copying all keys of a server again');
  const isQuiet = confirmedAtMs - writtenAtMs >= QUIET_MS && state.countedAtMs > writtenAtMs;
  if (!isQuiet) {
    const keys = quantity(waitingKeys, 'key');
    const text = `following: ${lag}, ${keys} changed; stop the writers to switch`;
    return { kind: 'following', text };
  }
  if (nowMs - confirmedAtMs > (state.isIndirect ? INDIRECTLY_CONFIRMED_MS : CONFIRMED_MS)) {
    return outOfSync(waitingKeys > 0 ? 'keys wait to be copied' : 'waiting for a reply');
  }
  if (lossCount > 0) {
    return outOfSync(`${lossCount} keys or other items are left out or differ; Ctrl-C lists them`);
  }
  const advice = 'if the writers are stopped, press Ctrl-C and then switch the application';
  return { kind: IN_SYNC, text: `${IN_SYNC}: ${advice}` };
}

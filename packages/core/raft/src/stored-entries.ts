/**
 * Replication of entries that are on disk but no longer in memory. The leader asks the host to
 * fetch them, one fetch per follower at a time, and sends the result. These entries are all
 * committed and durable, so a fetch result stays valid however late it arrives.
 */
import { sendAppendEntries, sendSnapshot } from './append-messages.js';
import { assert } from './errors.js';
import { entryBytes } from './log.js';
import type { Progress } from './progress.js';
import type { RaftState } from './state.js';
import type { Entry, RaftConfig, StoredEntries, Term } from './types.js';

/** One fetch reads up to this many messages, because it takes several turns of a busy leader. */
const MESSAGES_PER_FETCH_MAX = 16;

/** Requests the entries from `nextIndex` on, unless a fetch for this follower is in flight. */
export function fetchStored(state: RaftState, progress: Progress): void {
  if (progress.fetchNumber !== 0) return;
  const { log, config, outbox } = state;
  assert(progress.nextIndex <= log.baseIndex, 'only entries below the base are fetched');
  state.fetchNumber += 1;
  progress.fetchNumber = state.fetchNumber;
  outbox.fetches.push({
    number: state.fetchNumber,
    to: progress.replicaId,
    prevLogTerm: storedTermBefore(progress),
    fromIndex: progress.nextIndex,
    toIndex: log.baseIndex,
    bytesMax: fetchBytes(progress, config),
  });
}

/** A fetch fills up to a quarter of the window. */
function fetchBytes(progress: Progress, config: RaftConfig): number {
  const bytes = progress.appendBytesMax(config);
  if (progress.state !== 'replicate' || progress.isThrottled(config)) return bytes;
  const messages = Math.min(MESSAGES_PER_FETCH_MAX, config.inflightAppendsMax / 4);
  return Math.max(bytes, Math.min(bytes * Math.floor(messages), progress.inflights.bytesMax / 4));
}

/** Whether the next entries must be fetched, and the window could not take them all yet. */
export function awaitsRoomToFetch({ config, log }: RaftState, progress: Progress): boolean {
  const { bytes, bytesMax, count } = progress.inflights;
  if (progress.nextIndex > log.baseIndex || count === 0) return false;
  return bytes + fetchBytes(progress, config) > bytesMax;
}

/** Handles the result of fetch `number`. `stored` is undefined if the entries were compacted. */
export function fetched(state: RaftState, number: number, stored: StoredEntries | undefined): void {
  const progress = waitingFor(state, number);
  if (progress === undefined) return;
  progress.fetchNumber = 0;
  // The next Ready decides what to send this follower next.
  state.replicationDue = true;
  const isWanted = progress.state !== 'snapshot' && progress.nextIndex <= state.log.baseIndex;
  if (!isWanted || isHeldBack(progress)) return;
  if (stored === undefined) {
    sendSnapshot(state, progress);
    return;
  }
  let { entries: rest, prevLogTerm } = stored;
  do {
    const entries = takeStored(state, progress, rest);
    const last = entries.at(-1);
    // All are sent, or the follower's nextIndex changed during the fetch.
    if (last === undefined) return;
    sendAppendEntries(state, progress, prevLogTerm, entries);
    progress.sent(entries);
    progress.noteStored(last);
    rest = rest.slice(entries.length);
    prevLogTerm = last.term;
  } while (!isHeldBack(progress));
}

/**
 * Takes the contiguous entries from `nextIndex` that are below the in-memory log and fit one
 * message.
 */
function takeStored(state: RaftState, progress: Progress, entries: readonly Entry[]): Entry[] {
  const { log, config } = state;
  const taken: Entry[] = [];
  let index = progress.nextIndex;
  let bytes = 0;
  if (entries[0]?.index !== index) return taken;
  for (const entry of entries) {
    assert(entry.index === index, 'stored entries are contiguous');
    bytes += entryBytes(entry);
    if (index > log.baseIndex || (taken.length > 0 && bytes > config.appendBytesMax)) break;
    taken.push(entry);
    index += 1;
  }
  return taken;
}

/** The term of the entry before `nextIndex`, if an earlier fetch for this follower returned it. */
export function storedTermBefore(progress: Progress): Term | undefined {
  const prevLogIndex = progress.nextIndex - 1;
  if (prevLogIndex === 0) return 0;
  return progress.storedIndex === prevLogIndex ? progress.storedTerm : undefined;
}

function isHeldBack(progress: Progress): boolean {
  return progress.state === 'probe' ? progress.probePaused : progress.inflights.full;
}

function waitingFor(state: RaftState, number: number): Progress | undefined {
  for (const progress of state.progress.values()) {
    if (progress.fetchNumber === number) return progress;
  }
  return undefined;
}

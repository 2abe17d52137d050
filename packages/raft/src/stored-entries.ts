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
import type { Entry, StoredEntries, Term } from './types.js';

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
    bytesMax: progress.appendBytesMax(config),
  });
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
  const entries = takeStored(state, progress, stored.entries);
  const last = entries.at(-1);
  // The follower's nextIndex changed during the fetch. The next Ready fetches again.
  if (last === undefined) return;
  sendAppendEntries(state, progress, stored.prevLogTerm, entries);
  progress.sent(entries);
  progress.noteStored(last);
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
function storedTermBefore(progress: Progress): Term | undefined {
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

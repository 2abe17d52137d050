// Entries below the leader's in-memory log are fetched from the host and then sent. A snapshot is
// sent only if they are no longer on disk either.
import { describe, expect, it } from '@jest/globals';
import { InvariantError } from '../src/errors.js';
import type { AppendEntriesRequest, Entry, Fetch, Message, RaftConfig } from '../src/types.js';
import { bytes, configuration, ofKind, raftConfig, restored, Single } from './support/fixtures.js';
import {
  appendRejection,
  appendRequest,
  appendSuccess,
  heartbeatResponse,
} from './support/messages.js';

const three = configuration([1, 2, 3]);
const entriesCount = 20;

/**
 * A leader with only its last entries in memory, plus a record of all entries written to its disk.
 */
class Leader extends Single {
  readonly disk: Entry[] = [];

  constructor(overrides: Partial<RaftConfig> = {}) {
    super(raftConfig(1, { tailBytesMax: 2_450, ...overrides }), restored(three));
    this.elect([2, 3]);
    for (let i = 0; i < entriesCount; i += 1) {
      this.step(appendSuccess(2, 1, this.raft.status().lastIndex));
      this.raft.propose([bytes(`entry ${i}`)]);
      this.settle();
    }
    this.step(appendSuccess(2, 1, this.raft.status().lastIndex));
    for (const { entries } of this.readys) this.disk.push(...entries);
  }

  /** Completes the fetch as the host would, with at most `countMax` entries. */
  response(fetch: Fetch, countMax: number = entriesCount): void {
    const { fromIndex, toIndex, number } = fetch;
    const entries = this.disk.slice(fromIndex - 1, Math.min(toIndex, fromIndex - 1 + countMax));
    this.raft.fetched(number, { prevLogTerm: fromIndex === 1 ? 0 : 1, entries });
    this.raft.checkInvariants();
  }

  get follower() {
    return this.raft.status().progress.find(({ replicaId }) => replicaId === 3);
  }
}

const appendsTo3 = (messages: readonly Message[]): AppendEntriesRequest[] =>
  ofKind(messages, 'appendEntriesRequest').filter(({ to }) => to === 3);

/** Follower 3 acknowledges `matchIndex`. Returns the resulting fetch. */
const requested = (node: Leader, matchIndex: number): Fetch => {
  node.tick(4);
  node.raft.step(heartbeatResponse(3, 1));
  node.raft.step(appendSuccess(3, 1, matchIndex));
  const [fetch] = node.take().fetches;
  if (fetch === undefined) throw new Error('nothing was asked for');
  return fetch;
};

describe('a follower behind the in-memory log', () => {
  it('gets entries from disk instead of a snapshot', () => {
    const node = new Leader();
    const { firstIndex } = node.raft.status();
    expect(firstIndex).toBeGreaterThan(3);
    const fetch = requested(node, 1);
    expect(fetch).toMatchObject({ to: 3, fromIndex: 2, toIndex: firstIndex - 1 });
    expect(fetch.bytesMax).toBe(1 << 20);
    node.response(fetch);
    const { messages, fetches } = node.take();
    const [stored, tail] = appendsTo3(messages);
    expect(stored).toMatchObject({ prevLogIndex: 1, prevLogTerm: 1 });
    expect(stored?.entries).toEqual(node.disk.slice(1, firstIndex - 1));
    expect(tail).toMatchObject({ prevLogIndex: firstIndex - 1 });
    expect(ofKind(messages, 'installSnapshotRequest')).toEqual([]);
    expect(fetches).toEqual([]);
    expect(node.follower).toMatchObject({ state: 'replicate' });
  });

  it('causes only one fetch at a time', () => {
    const node = new Leader();
    requested(node, 1);
    node.raft.reportUnreachable(3);
    expect(node.take().fetches).toEqual([]);
    node.tick(8);
    node.raft.step(heartbeatResponse(3, 1));
    expect(node.take().fetches).toEqual([]);
  });

  it('gets one message per fetch, one fetch after another', () => {
    const node = new Leader();
    const first = requested(node, 1);
    node.response(first, 3);
    const { messages, fetches } = node.take();
    expect(appendsTo3(messages).map(({ entries }) => entries.length)).toEqual([3]);
    // The core now knows the preceding term, so the host need not read it.
    expect(fetches).toMatchObject([{ fromIndex: 5, prevLogTerm: 1 }]);
    expect(fetches[0]?.number).toBeGreaterThan(first.number);
  });

  it('waits while its pipeline is full, and resumes on acknowledgements', () => {
    const node = new Leader({ inflightAppendsMax: 2 });
    let [fetch] = [requested(node, 1)] as Fetch[];
    for (let i = 0; i < 2; i += 1) {
      if (fetch === undefined) throw new Error('nothing was asked for');
      node.response(fetch, 2);
      [fetch] = node.take().fetches;
    }
    expect(fetch).toBeUndefined();
    node.raft.step(appendSuccess(3, 1, 3));
    expect(node.take().fetches).toMatchObject([{ fromIndex: 6 }]);
  });

  it('gets a snapshot if the entries were compacted', () => {
    const node = new Leader();
    const fetch = requested(node, 1);
    node.raft.fetched(fetch.number, undefined);
    const [install] = ofKind(node.take().messages, 'installSnapshotRequest');
    expect(install).toMatchObject({ to: 3 });
    expect(node.follower).toMatchObject({ state: 'snapshot' });
    // The snapshot is older than the in-memory log, so the rest is read from disk.
    const sent = node.take.bind(node);
    node.raft.step({ kind: 'installSnapshotResponse', from: 3, to: 1, term: 1, matchIndex: 5 });
    expect(sent().fetches).toMatchObject([{ fromIndex: 6, prevLogTerm: undefined }]);
  });

  it('is probed at its hint, even below the in-memory log', () => {
    const node = new Leader();
    node.response(requested(node, 1));
    const [, tail] = appendsTo3(node.take().messages);
    node.raft.step(appendRejection(3, 1, tail?.prevLogIndex ?? 0, 4, 1));
    const [fetch] = node.take().fetches;
    if (fetch === undefined) throw new Error('nothing was asked for');
    expect(fetch).toMatchObject({ fromIndex: 5, prevLogTerm: undefined });
    node.response(fetch);
    expect(appendsTo3(node.take().messages)).toMatchObject([{ prevLogIndex: 4, prevLogTerm: 1 }]);
    expect(node.follower).toMatchObject({ state: 'probe' });
  });
});

describe('a fetch result', () => {
  it("is not sent if the follower's position has changed", () => {
    const node = new Leader();
    const fetch = requested(node, 1);
    node.raft.step(appendSuccess(3, 1, 3));
    node.response(fetch);
    const { messages, fetches } = node.take();
    expect(appendsTo3(messages)).toEqual([]);
    expect(fetches).toMatchObject([{ fromIndex: 4 }]);
  });

  it('for an earlier term changes nothing', () => {
    const node = new Leader();
    const fetch = requested(node, 1);
    node.step({ ...appendRequest(0, 0, []), term: 9 });
    expect(node.raft.status().role).toBe('follower');
    node.response(fetch);
    expect(node.settle()).toEqual([]);
  });

  it('delivered twice changes nothing', () => {
    const node = new Leader();
    const fetch = requested(node, 1);
    node.response(fetch);
    node.take();
    node.response(fetch);
    expect(appendsTo3(node.settle())).toEqual([]);
  });

  it('with a gap stops the node', () => {
    const node = new Leader();
    const fetch = requested(node, 1);
    const entries = [node.disk[1], node.disk[3]] as Entry[];
    expect(() => node.raft.fetched(fetch.number, { prevLogTerm: 1, entries })).toThrow(
      InvariantError,
    );
  });
});

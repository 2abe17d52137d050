// A learner that is catching up leaves CPU time for its node's other groups. The test controls how
// long applying takes.
import type { Entry } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import { hostConfig } from '../../src/host-config.js';
import type { PeerMessage } from '../../src/ports.js';
import { CatchUp } from '../../src/replica/catch-up-throttle.js';
import { CommittedEntries } from '../../src/writes/committed-entries.js';

const config = hostConfig({ applyStepMs: 4, learnerBytesMax: 100, learnerTicksMax: 6_000 });
const base = { from: 1, to: 2, term: 1, clusterTime: 0 };
const append: PeerMessage = {
  ...base,
  kind: 'appendEntriesRequest',
  leaderCommit: 0,
  entries: [],
  prevLogIndex: 0,
  prevLogTerm: 0,
};
const heartbeat: PeerMessage = {
  ...base,
  kind: 'heartbeatRequest',
  leaderCommit: 0,
  commitIndex: 0,
  readRound: 0,
};

class Replaying {
  nowMs = 0;
  readonly catchUp = new CatchUp();
  readonly committed = new CommittedEntries();
  readonly context = { config, clock: { nowMs: () => this.nowMs, wallMs: () => 0 } };

  constructor(mayThrottle: boolean, entryCount: number) {
    this.catchUp.tick(mayThrottle, 1, this.context);
    const data = new Uint8Array(20);
    const entry = (index: number): Entry => ({ index, term: 1, kind: 'normal', data });
    this.committed.add(Array.from({ length: entryCount }, (_, at) => entry(at + 1)));
  }

  /** Applying an entry takes 3 ms. */
  apply(): number {
    return this.catchUp.apply(this.committed, this.context, () => {
      this.nowMs += 3;
    });
  }

  take(): string[] {
    const inbox = [append, heartbeat];
    return this.catchUp.take(inbox, this.committed, this.context).map(({ kind }) => kind);
  }
}

describe('a learner that is catching up', () => {
  it('sleeps seven times as long as it works, but responds to heartbeats', () => {
    const replica = new Replaying(true, 4);
    expect(replica.apply()).toBe(1);
    replica.nowMs += 20;
    expect([replica.apply(), replica.take()]).toEqual([0, ['heartbeatRequest']]);
    expect(replica.catchUp.hasWork(replica.committed, replica.context)).toBe(false);
    replica.nowMs += 1;
    expect(replica.take()).toEqual(['appendEntriesRequest', 'heartbeatRequest']);
    expect(replica.apply()).toBe(1);
  });

  it('accepts no more entries while it has a large apply backlog', () => {
    const replica = new Replaying(true, 6);
    expect(replica.take()).toEqual(['heartbeatRequest']);
    replica.apply();
    replica.nowMs += 21;
    expect(replica.take()).toEqual(['appendEntriesRequest', 'heartbeatRequest']);
  });

  it('processes large appends one at a time', () => {
    const { catchUp, committed, context } = new Replaying(true, 0);
    const entry: Entry = { index: 1, term: 1, kind: 'normal', data: new Uint8Array(64 * 1024) };
    const large = { ...append, entries: [entry] };
    expect(catchUp.take([append, large, large], committed, context)).toHaveLength(2);
  });

  it('does not count the wait for its snapshot towards the one-minute limit', () => {
    const replica = new Replaying(true, 8);
    replica.nowMs = 60_000;
    replica.catchUp.tick(true, 0, replica.context);
    expect([replica.apply(), replica.apply()]).toEqual([1, 0]);
  });

  it('is unthrottled after a minute, as a voter, or on a node with no votes', () => {
    const late = new Replaying(true, 8);
    late.nowMs = 60_000;
    late.catchUp.tick(true, 1, late.context);
    for (const replica of [late, new Replaying(false, 8)]) {
      expect([replica.apply(), replica.take().length, replica.apply()]).toEqual([2, 2, 2]);
    }
  });
});

import { describe, expect, it } from '@jest/globals';
import { Inflights } from '../src/inflights.js';
import { Progress } from '../src/progress.js';
import { raftConfig } from './support/fixtures.js';

const probing = (nextIndex = 10): Progress => new Progress(2, nextIndex, raftConfig(1));

const replicating = (matchIndex: number, nextIndex: number): Progress => {
  const progress = probing();
  progress.maybeMatch(matchIndex);
  progress.becomeReplicate();
  for (let index = matchIndex + 1; index < nextIndex; index += 1) {
    progress.nextIndex = index + 1;
    progress.inflights.add(index, 10);
  }
  return progress;
};

describe('inflights', () => {
  it('are full at the message limit', () => {
    const inflights = new Inflights(2, 1000);
    inflights.add(1, 10);
    expect(inflights.full).toBe(false);
    inflights.add(2, 10);
    expect(inflights.full).toBe(true);
  });

  it('are full at the byte limit, but accept one message of any size', () => {
    const inflights = new Inflights(8, 100);
    expect(inflights.full).toBe(false);
    inflights.add(1, 5000);
    expect(inflights.full).toBe(true);
  });

  it('release the count and bytes of acknowledged messages', () => {
    const inflights = new Inflights(3, 1000);
    for (let round = 0; round < 10; round += 1) {
      for (const last of [1, 2, 3]) inflights.add(round * 3 + last, 100);
      inflights.freeTo(round * 3 + 2);
      expect([inflights.count, inflights.bytes]).toEqual([1, 100]);
      inflights.freeTo(round * 3 + 3);
      expect([inflights.count, inflights.bytes]).toEqual([0, 0]);
    }
  });

  it('ignore late acknowledgements', () => {
    const inflights = new Inflights(3, 1000);
    inflights.add(5, 100);
    inflights.freeTo(4);
    expect(inflights.count).toBe(1);
  });
});

describe('a rejection', () => {
  it('shrinks the window to one message, then grows it per acknowledgement', () => {
    const progress = replicating(5, 9);
    progress.maybeReject(7, 6);
    progress.becomeReplicate();
    let last = progress.matchIndex;
    for (const expected of [1, 2, 4, 8]) {
      const sent: number[] = [];
      while (!progress.inflights.full) {
        last += 1;
        progress.inflights.add(last, 10);
        sent.push(last);
      }
      expect(sent).toHaveLength(expected);
      progress.maybeMatch(last);
    }
  });
});

describe('a rejection while probing', () => {
  it('moves nextIndex to the hint', () => {
    const progress = probing(10);
    expect(progress.maybeReject(9, 4)).toBe(true);
    expect([progress.nextIndex, progress.probePaused]).toEqual([5, false]);
  });

  it('moves back by at least one', () => {
    const progress = probing(10);
    expect(progress.maybeReject(9, 99)).toBe(true);
    expect(progress.nextIndex).toBe(9);
  });

  it('is stale if it responds to another probe', () => {
    const progress = probing(10);
    expect(progress.maybeReject(8, 4)).toBe(false);
    expect(progress.nextIndex).toBe(10);
  });

  it('never goes below matchIndex', () => {
    const progress = probing(10);
    progress.maybeMatch(6);
    progress.becomeProbe(9, false);
    expect(progress.maybeReject(8, 2)).toBe(true);
    expect(progress.nextIndex).toBe(7);
  });
});

describe('a rejection while replicating', () => {
  it('falls back to probing', () => {
    const progress = replicating(5, 9);
    expect(progress.maybeReject(7, 6)).toBe(true);
    expect([progress.state, progress.nextIndex, progress.inflights.count]).toEqual(['probe', 7, 0]);
  });

  it('is stale at or below matchIndex', () => {
    const progress = replicating(5, 9);
    expect(progress.maybeReject(5, 3)).toBe(false);
    expect(progress.state).toBe('replicate');
  });
});

describe('an acknowledgement', () => {
  it('frees the messages it covers', () => {
    const progress = replicating(5, 9);
    expect(progress.maybeMatch(7)).toBe(true);
    expect([progress.matchIndex, progress.nextIndex, progress.inflights.count]).toEqual([7, 9, 1]);
  });

  it('changes nothing if it is stale', () => {
    const progress = replicating(5, 9);
    expect(progress.maybeMatch(4)).toBe(false);
    expect(progress.matchIndex).toBe(5);
  });
});

describe('a snapshot', () => {
  it('stops appends, and rejections are ignored', () => {
    const progress = replicating(5, 9);
    progress.becomeSnapshot(20);
    expect(progress.maybeReject(8, 2)).toBe(false);
    expect([progress.state, progress.pendingSnapshotIndex]).toEqual(['snapshot', 20]);
  });
});

describe('a learner', () => {
  it('has a smaller window until it is promoted or has lagged for long', () => {
    const config = raftConfig(1, { learnerBytesMax: 100, learnerTicksMax: 3 });
    const progress = new Progress(2, 1, config);
    progress.updateInflightLimit(config);
    expect(progress.appendBytesMax(config)).toBe(25);
    progress.inflights.add(1, 100);
    expect(progress.inflights.full).toBe(true);
    progress.tick(config);
    progress.tick(config);
    expect(progress.inflights.full).toBe(true);
    progress.tick(config);
    expect(progress.inflights.full).toBe(false);
    const voter = new Progress(3, 1, config);
    voter.hasVote = true;
    voter.updateInflightLimit(config);
    expect(voter.appendBytesMax(config)).toBe(config.appendBytesMax);
    voter.inflights.add(1, 100);
    expect(voter.inflights.full).toBe(false);
  });
});

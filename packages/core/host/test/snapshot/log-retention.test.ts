// Unit tests of how much log a leader retains for its followers.
import type { ProgressStatus } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import { isWorthSnapshot, type RetainedFor, retention } from '../../src/snapshot/log-retention.js';
import type { WalStatus } from '../../src/storage-ports.js';

const covered = 1000;

function wal(diskBytes: number): WalStatus {
  const rest = { state: 'ready', segmentCount: 1, pinning: undefined } as const;
  return { ...rest, diskBytes, diskBytesMax: 1000 };
}

function peers(...matchIndexes: readonly number[]): ProgressStatus[] {
  return matchIndexes.map((matchIndex, i) => ({
    replicaId: i + 2,
    state: 'probe',
    matchIndex,
    nextIndex: matchIndex + 1,
    silentTicks: 0,
    appendSilentTicks: 0,
    ackTicks: 0,
    learner: false,
  }));
}

function kept(progress: ProgressStatus[], over: Partial<RetainedFor> = {}): RetainedFor {
  return { progress, transfers: new Map(), followerLogBytesMax: 10_000, ...over };
}

describe('the log below a snapshot', () => {
  it('is released once every follower has it', () => {
    expect(retention(covered, wal(100), kept(peers(1001, 2000)))).toEqual({
      releaseIndex: 1000,
      givenUp: [],
    });
  });

  it("is kept from the slowest follower's last entry, whose term is needed", () => {
    expect(retention(covered, wal(500), kept(peers(700, 2000))).releaseIndex).toBe(699);
    expect(retention(covered, wal(500), kept(peers(0))).releaseIndex).toBe(0);
  });

  it('is released anyway above half the WAL limit or the configured limit', () => {
    const behind = kept(peers(700));
    expect(retention(covered, wal(501), behind)).toEqual({ releaseIndex: 1000, givenUp: [2] });
    const little = { ...behind, followerLogBytesMax: 99 };
    expect(retention(covered, wal(100), little)).toEqual({ releaseIndex: 1000, givenUp: [2] });
  });

  it('is kept longer after a snapshot that a follower is receiving', () => {
    const sending = kept(peers(700, 0), { transfers: new Map([[3, 900]]) });
    expect(retention(covered, wal(700), sending)).toEqual({ releaseIndex: 899, givenUp: [2] });
    expect(retention(covered, wal(751), sending)).toEqual({ releaseIndex: 1000, givenUp: [2, 3] });
  });
});

it.each([
  [600, 1, 256, true],
  [400, 1, 1, false],
  [600, 100, 256, false],
  [600, 1, 1024, false],
])('%i MiB of log, %i of data and a trigger of %i: early snapshot %s', (log, own, trigger, is) => {
  expect(isWorthSnapshot(...[log, own, trigger].map((mib) => mib * 2 ** 20))).toBe(is);
});

// Tests the faults of the simulated clock, network and disk, and the durable state check. Whole
// runs are in seeds.test.ts.

import type { PeerMessage } from '@cashe/host';
import type { RaftStatus } from '@cashe/raft';
import type { DiskFile } from '@cashe/wal';
import { describe, expect, it } from '@jest/globals';
import { DiskFaults } from '../../src/environment/disk-faults.js';
import { MemoryDisk } from '../../src/environment/memory-disk.js';
import { Network } from '../../src/environment/network.js';
import { NodeClock } from '../../src/environment/node-clock.js';
import { SeededRandom } from '../../src/environment/random.js';
import { VirtualTime } from '../../src/environment/virtual-time.js';
import { DurableStateCheck } from '../../src/invariants/durable-state-check.js';

function pass(time: VirtualTime, ms: number): void {
  let isOver = false;
  time.after(ms, () => {
    isOver = true;
  });
  while (!isOver) time.step();
}

describe('the clock of a node', () => {
  it('can pause and drift, and tracks its accumulated error', () => {
    const time = new VirtualTime();
    const clock = new NodeClock(time);
    clock.restart(1_000, 1);
    clock.setRate(0);
    pass(time, 500);
    expect(clock.nowMs()).toBe(1_000);
    clock.setRate(2);
    pass(time, 100);
    expect(clock.nowMs()).toBe(1_200);
    expect(clock.untilMs(1_300)).toBe(50);
    expect(clock.errorMs()).toBe(600);
  });

  it('never runs backwards, even if it stops during a slow callback', () => {
    const time = new VirtualTime();
    const clock = new NodeClock(time);
    const readMs = clock.inMs(100);
    pass(time, 30);
    clock.setRate(0);
    pass(time, 120);
    expect([clock.nowMs(), clock.errorMs()]).toEqual([readMs, 50]);
  });

  it('keeps wall time across a restart and can jump or freeze it separately', () => {
    const time = new VirtualTime();
    const clock = new NodeClock(time);
    const wallMs = clock.wallMs();
    clock.restart(5_000_000, 1);
    expect(clock.wallMs()).toBe(wallMs);
    clock.freezeWall();
    pass(time, 50);
    expect([clock.wallMs(), clock.nowMs()]).toEqual([wallMs, 5_000_050]);
    clock.thawWall();
    clock.jumpWall(-1_000);
    expect(clock.wallMs()).toBe(wallMs + 50 - 1_000);
  });
});

describe('the network', () => {
  const still = { latencyMinMs: 1, latencyMaxMs: 1, loss: 0, duplication: 0, delay: 0 };

  function network(): { time: VirtualTime; network: Network; arrived: number[] } {
    const time = new VirtualTime();
    const conditions = { ...still, delayMaxMs: 0 };
    return { time, network: new Network(time, new SeededRandom(1), conditions), arrived: [] };
  }

  it('buffers messages on a clogged link and releases them in order', () => {
    const { time, network: net, arrived } = network();
    net.clog('a', 'b');
    for (const i of [1, 2, 3]) {
      net.send(
        'a',
        'b',
        () => arrived.push(i),
        () => undefined,
      );
    }
    pass(time, 100);
    expect(arrived).toEqual([]);
    net.unclog('a', 'b');
    pass(time, 2);
    expect(arrived).toEqual([1, 2, 3]);
  });

  it('drops a single message class and replays old messages', () => {
    const { time, network: net, arrived } = network();
    net.dropped.set('votes', 1);
    for (let i = 0; i < 500; i += 1) {
      net.send(
        'a',
        'b',
        () => arrived.push(i),
        () => undefined,
        i % 2 ? 'votes' : 'appends',
      );
    }
    pass(time, 2);
    expect(arrived).toHaveLength(250);
    const kept = net.replayStale();
    expect(kept).toBeGreaterThan(0);
    pass(time, 20);
    expect(arrived).toHaveLength(250 + kept);
  });
});

describe('the disk', () => {
  const pages = new Uint8Array(64 * 4096).fill(1);

  function diskWithFile(): { disk: MemoryDisk; file: DiskFile } {
    const disk = new MemoryDisk();
    disk.schedule = (_sync, run) => run();
    const files: DiskFile[] = [];
    disk.root.create('f', (_error, created) => files.push(created!));
    return { disk, file: files[0]! };
  }

  function hasPages(disk: MemoryDisk): boolean {
    return disk.files().some(({ inode }) => Buffer.compare(inode.contents(), pages) === 0);
  }

  it('keeps unsynced pages and names through a kill, but not through a later power loss', () => {
    const { disk, file } = diskWithFile();
    file.write(pages, 0, () => undefined);
    const next = disk.kill();
    file.write(new Uint8Array(1), 0, () => undefined);
    expect(hasPages(next)).toBe(true);
    expect(next.crash(() => false).files()).toEqual([]);
    next.schedule = (_sync, run) => run();
    next.root.sync(() => undefined);
    expect(next.crash(() => false).files()).toMatchObject([{ inode: { bytes: 0 } }]);
  });

  it('keeps the pages of a failed sync readable, and saves them only if they are rewritten', () => {
    const { disk, file } = diskWithFile();
    disk.root.sync(() => undefined);
    disk.faults = new DiskFaults(new SeededRandom(7));
    disk.faults.arm('sync', 0);
    const responses: (string | undefined)[] = [];
    file.writeDurably(pages, 0, (error) => responses.push(error?.kind));
    file.datasync((error) => responses.push(error?.kind));
    expect(responses).toEqual(['io', undefined]);
    const next = disk.kill();
    expect(hasPages(next)).toBe(true);
    expect(hasPages(next.crash(() => true))).toBe(false);
    disk.schedule = (_sync, run) => run();
    file.writeDurably(pages, 0, () => undefined);
    expect(hasPages(disk.crash(() => false))).toBe(true);
  });
});

describe('the durable state check', () => {
  const vote = (to: number): PeerMessage => ({
    kind: 'requestVoteResponse',
    from: 1,
    to,
    term: 5,
    preVote: false,
    voteGranted: true,
    requestTerm: 5,
    clusterTime: 0,
    clusterTimeTerm: 0,
  });
  const status = (currentTerm: number, votedFor: number): RaftStatus =>
    ({ replicaId: 1, currentTerm, votedFor, lastIndex: 0 }) as RaftStatus;

  it('requires the term and vote to survive a crash', () => {
    const promises = new DurableStateCheck();
    promises.sent(vote(2));
    expect(() => promises.restored(status(5, 2))).not.toThrow();
    expect(() => promises.restored(status(6, 0))).not.toThrow();
    expect(() => promises.restored(status(5, 0))).toThrow(/forgot/);
    expect(() => promises.restored(status(4, 0))).toThrow(/restarted in term 4/);
    expect(() => promises.sent(vote(3))).toThrow(/votes for 2 and 3/);
  });

  it('requires acknowledged entries until a new leader may truncate them', () => {
    const promises = new DurableStateCheck();
    promises.holds(1, 5, 10);
    expect(() => promises.restored({ ...status(5, 0), lastIndex: 9 })).toThrow(/acknowledged 10/);
    expect(() => promises.restored({ ...status(6, 0), lastIndex: 9 })).not.toThrow();
  });
});

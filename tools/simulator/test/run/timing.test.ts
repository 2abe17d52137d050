// Tests simulated delays: slow event loop steps, and reads that race with writes.
import type { DiskFile } from '@cashe/wal';
import { describe, expect, it } from '@jest/globals';
import { DiskFaults } from '../../src/environment/disk-faults.js';
import { MemoryDisk } from '../../src/environment/memory-disk.js';
import { NodeClock } from '../../src/environment/node-clock.js';
import { NodeLoop } from '../../src/environment/node-loop.js';
import { SeededRandom } from '../../src/environment/random.js';
import { VirtualTime } from '../../src/environment/virtual-time.js';

describe('a busy node', () => {
  it('runs queued events after the slow step, and deferred callbacks last', () => {
    const time = new VirtualTime();
    const loop = new NodeLoop(time, new NodeClock(time));
    const scheduler = loop.scheduler(
      () => true,
      () => undefined,
    );
    const seen: (string | number)[] = [];
    loop.enter(() => {
      loop.work(5);
      scheduler.defer(() => seen.push('turn', Math.floor(time.nowMs)));
    });
    time.after(3, () => loop.enter(() => seen.push('message', time.nowMs)));
    while (time.step());
    expect(seen).toEqual(['message', 5, 'turn', 5]);
  });

  it('drops pending work when its process ends', () => {
    const time = new VirtualTime();
    const loop = new NodeLoop(time, new NodeClock(time));
    const seen: number[] = [];
    loop.enter(() => loop.work(5));
    loop.enter(() => seen.push(0));
    loop.end();
    loop.enter(() => seen.push(1));
    while (time.step());
    expect(seen).toEqual([1]);
  });
});

describe('a slow read', () => {
  it('sees all, some or none of a concurrent write, in whole sectors', () => {
    const disk = new MemoryDisk();
    disk.faults = new DiskFaults(new SeededRandom(3));
    disk.racingReads = 1;
    const waiting: (() => void)[] = [];
    disk.schedule = (_sync, run) => waiting.push(run);
    const settle = (): void => {
      for (let run = waiting.shift(); run !== undefined; run = waiting.shift()) run();
    };
    let file: DiskFile | undefined;
    disk.root.create('f', (_error, created) => {
      file = created;
    });
    settle();
    const before = new Uint8Array(4096).fill(1);
    const kinds = new Set<string>();
    for (let round = 0; round < 60; round += 1) {
      file?.write(before, 0, () => undefined);
      settle();
      const into = new Uint8Array(before.length);
      file?.read(into, 0, () => undefined);
      file?.write(new Uint8Array(before.length).fill(2), 0, () => undefined);
      settle();
      const sectors = Array.from({ length: 8 }, (_, at) => into.subarray(at * 512, at * 512 + 512));
      for (const sector of sectors) expect(new Set(sector).size).toBe(1);
      const newer = sectors.filter(([byte]) => byte === 2).length;
      kinds.add(newer === 0 ? 'nothing' : newer === 8 ? 'all' : 'some');
    }
    expect(kinds).toEqual(new Set(['nothing', 'some', 'all']));
  });
});

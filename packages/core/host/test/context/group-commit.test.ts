// Group commit keeps one write in flight, and everything queued meanwhile joins the next write.
import { describe, expect, it } from '@jest/globals';
import { SteppedDisk } from '../../../wal/test/support/memory-disk.js';
import {
  append,
  BLOCK_BYTES_MAX,
  entries,
  hardState,
  marker,
  openTestWal,
  readAll,
  records,
} from '../../../wal/test/support/wal.js';
import { GroupCommit } from '../../src/context/group-commit.js';
import type { GroupRecords, StorageDone, Wal, WalError } from '../../src/storage-ports.js';

interface Setup {
  readonly commit: GroupCommit;
  readonly appends: { readonly groups: number[]; readonly done: StorageDone }[];
  readonly durable: string[];
  readonly failures: Error[];
  add(group: number, number: number): void;
}

function setup(bytesPerRecord = 10, blockBytesMax = 100, nowMs = () => 0): Setup {
  const appends: Setup['appends'] = [];
  const durable: string[] = [];
  const failures: Error[] = [];
  const wal: Pick<Wal, 'append' | 'bytesOf' | 'blockBytesMax'> = {
    blockBytesMax,
    bytesOf: () => bytesPerRecord,
    append: (records, done) => {
      appends.push({ groups: records.map((record) => record.group), done });
    },
  };
  const commit = new GroupCommit({
    wal: wal as Wal,
    nowMs,
    onDurable: () => durable.push('wake'),
    onFailed: (error) => failures.push(error),
  });
  const add = (group: number, number: number): void => {
    const client = { group, durable: (upTo: number) => durable.push(`${group}:${upTo}`) };
    commit.add(client, recordsOf(group), number);
  };
  return { commit, appends, durable, failures, add };
}

const notify = (_group: number, step: () => void): void => step();

function recordsOf(group: number): GroupRecords {
  const nothing = { hardState: undefined, entries: [], snapshot: undefined, tombstone: false };
  return { group, replicaId: 1, ...nothing };
}

describe('group commit', () => {
  it.each([
    [10, 1001, true],
    [2 ** 23, 1500, false],
    [2 ** 23, 2500, true],
  ])('a write of %d bytes is overdue after %d ms: %s', (bytes, elapsedMs, isOverdue) => {
    let nowMs = 0;
    const { commit, add } = setup(bytes, bytes, () => nowMs);
    add(0, 1);
    commit.flush();
    nowMs = elapsedMs;
    expect(commit.isOverdue(1000)).toBe(isOverdue);
  });

  it("writes all groups' records in one append, one append at a time", () => {
    const { commit, appends, durable, add } = setup();
    add(0, 1);
    add(1, 4);
    commit.flush();
    add(0, 2);
    commit.flush();
    expect(appends.map((append) => append.groups)).toEqual([[0, 1]]);
    appends[0]?.done(undefined);
    expect(durable).toEqual(['wake']);
    commit.deliver(notify);
    expect(durable).toEqual(['wake', '0:1', '1:4']);
    commit.flush();
    expect(appends.map((append) => append.groups)).toEqual([[0, 1], [0]]);
  });

  it('writes about one block at a time, at least one chunk, in order', () => {
    const { commit, appends, add } = setup(60);
    for (const number of [1, 2, 3]) add(0, number);
    commit.flush();
    expect(appends[0]?.groups).toHaveLength(1);
    appends[0]?.done(undefined);
    commit.flush();
    expect(appends[1]?.groups).toHaveLength(1);
  });

  it('reports a split Ready durable only after its last chunk', () => {
    const { commit, appends, durable } = setup(110);
    const client = { group: 0, durable: (upTo: number) => durable.push(`0:${upTo}`) };
    commit.add(client, { ...recordsOf(0), entries: entries(1, 3) }, 7);
    while (!commit.idle) {
      expect(durable).not.toContain('0:7');
      commit.flush();
      appends.at(-1)?.done(undefined);
      commit.deliver(notify);
    }
    expect(appends.length).toBeGreaterThan(2);
    expect(durable.at(-1)).toBe('0:7');
  });

  it('reports nothing after a failed write, and never writes again', () => {
    const { commit, appends, durable, failures, add } = setup();
    add(0, 1);
    commit.flush();
    appends[0]?.done(new Error('EIO') as WalError);
    commit.deliver(notify);
    add(0, 2);
    commit.flush();
    expect(failures).toHaveLength(1);
    expect(durable).toEqual([]);
    expect(appends).toHaveLength(1);
  });

  it('reports idle only once nothing is in flight', () => {
    const { commit, appends, add } = setup();
    const idle: string[] = [];
    add(0, 1);
    commit.flush();
    commit.whenIdle(() => idle.push('idle'));
    expect(idle).toEqual([]);
    appends[0]?.done(undefined);
    expect(idle).toEqual(['idle']);
  });

  it('never commits replaced entries after a restart between two chunks', async () => {
    const disk = new SteppedDisk();
    const wal = await openTestWal(disk.root);
    await append(wal, records(0, { hardState: hardState(1), snapshot: marker(0, '') }));
    await append(wal, records(0, { entries: entries(1, 10) }));
    const durable: number[] = [];
    const next: { write?: () => void } = {};
    const commit = new GroupCommit({
      wal,
      nowMs: () => 0,
      onDurable: () => next.write?.(),
      onFailed: (error) => {
        throw error;
      },
    });
    // A new leader replaces entries 8 to 10, appends up to 17, and has committed them all. Each
    // entry fills a block, so the first does not fit in the same block as the hard state.
    const state = hardState(2, 2, 17);
    const empty = records(0, { hardState: state, entries: entries(8, 1, 2, 0) });
    const replacing = entries(8, 10, 2, BLOCK_BYTES_MAX - wal.bytesOf(empty));
    const other = { group: 1, durable: () => undefined };
    commit.add(other, records(1, { hardState: hardState(1), snapshot: marker(0, '') }), 1);
    const client = { group: 0, durable: (number: number) => durable.push(number) };
    commit.add(client, records(0, { hardState: state, entries: replacing }), 3);
    const boots: { terms: number[]; commitIndex: number; currentTerm: number }[] = [];
    while (durable.length === 0) {
      const written = new Promise<void>((resolve) => {
        next.write = resolve;
      });
      commit.flush();
      await written;
      commit.deliver(notify);
      const booted = await openTestWal(disk.crash(() => true).root);
      const { commitIndex = 0, currentTerm = 0 } = booted.groupLog(0)?.hardState ?? {};
      const terms = (await readAll(booted, 0, 1)).map(({ term }) => term);
      boots.push({ terms, commitIndex, currentTerm });
    }
    expect(boots.length).toBeGreaterThan(2);
    for (const { terms, commitIndex, currentTerm } of boots) {
      expect(terms.slice(7, commitIndex)).not.toContain(1);
      expect(Math.max(...terms)).toBeLessThanOrEqual(currentTerm);
    }
    expect(boots.at(-1)).toMatchObject({ commitIndex: 17, currentTerm: 2 });
  });
});

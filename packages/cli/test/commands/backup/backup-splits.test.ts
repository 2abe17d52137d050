// A backup contains every key exactly once, even if a shard splits before or during it. The cluster
// is a fake.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  BackupEntry,
  BackupResponse,
  ListMembersResponse,
  Member,
  ReplicaPlace,
  StatusResponse,
} from '@cashe/proto';
import { afterAll, describe, expect, it } from '@jest/globals';
import { backupActions } from '../../../src/commands/backup/backup-actions.js';
import { readBackup } from '../../../src/commands/backup/backup-file.js';
import type { OpenKv } from '../../../src/commands/keys/kv-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { fakeIo } from '../../support/io.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-backup-'));
afterAll(() => rmSync(directory, { recursive: true }));

const members = [Member.create({ nodeId: 'a', clientAddress: 'a' })];
const noKv: OpenKv = () => Promise.reject(new Error('not part of this test'));

/** A member list with `groups` shards. If `moved` is given, one of them is being split. */
function listing(groups: number, moved?: number): ListMembersResponse {
  const replicas = Array.from({ length: groups + 1 }, (_, group) => {
    return ReplicaPlace.create({ group, nodeId: 'a', leader: true });
  });
  if (moved === undefined) return ListMembersResponse.create({ members, replicas });
  const progress = { replicasInPlace: 0, replicasWanted: 0, slotsMoved: moved, slotsToMove: 512 };
  return ListMembersResponse.create({ members, replicas, splitting: 1, progress });
}

async function* keysOf(group: number): AsyncGenerator<Uint8Array> {
  const encoded = (part: BackupResponse['part']) => BackupResponse.encode({ part }).finish();
  const start = { clusterId: 'c1', group, revision: 1, held: 1, timeMs: 1 };
  yield encoded({ $case: 'start', value: start });
  const entries = [BackupEntry.create({ key: `of ${group}` })];
  yield encoded({ $case: 'entries', value: { entries, parts: [] } });
  yield encoded({ $case: 'end', value: { entries: 1 } });
}

/** A fake cluster that returns the listings in order, and then repeats the last one. */
function fakeCluster(listings: readonly ListMembersResponse[], timeoutMs = 60_000) {
  let requested = 0;
  const open: OpenCluster = () => {
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      listMembers: async () => {
        requested += 1;
        return listings[Math.min(requested, listings.length) - 1]!;
      },
      status: async () => StatusResponse.create({ clusterId: 'c1' }),
      backup: keysOf,
      watchTopology: (changed) => {
        const timer = setInterval(changed, 1);
        return () => clearInterval(timer);
      },
      close: () => undefined,
    };
    return api as ClusterApi;
  };
  const io = fakeIo({ terminal: true });
  const file = join(directory, 'saved');
  const options = { endpoints: ['a'], timeoutMs };
  return { io, file, run: () => backupActions(open, noKv, io).backup(file, options) };
}

async function savedKeys(file: string): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'entries') keys.push(...part.value.entries.map(({ key }) => key));
  }
  return keys;
}

describe('a backup', () => {
  it('waits for a split to finish, and prints its progress', async () => {
    const { io, file, run } = fakeCluster([
      listing(2, 0),
      listing(2, 64),
      listing(2, 512),
      listing(2),
    ]);
    expect(await run()).toBe(0);
    expect(await savedKeys(file)).toEqual(['of 1', 'of 2']);
    expect(io.errorLines).toEqual([
      'waiting: shard 1 is being split, 64 of 512 slots have moved',
      'waiting: shard 1 is being split, 512 of 512 slots have moved',
    ]);
  });

  it.each([
    ['begins', [listing(1), listing(1), listing(2, 0), listing(2)]],
    ['begins and ends', [listing(1), listing(1), listing(2)]],
  ])('starts over if a split %s meanwhile', async (_what, listings) => {
    const { file, run } = fakeCluster(listings);
    expect(await run()).toBe(0);
    expect(await savedKeys(file)).toEqual(['of 1', 'of 2']);
  });

  it('starts over if shards merge and split again meanwhile', async () => {
    const [before, after] = [5, 9].map((slotsRevision) => ({ ...listing(2), slotsRevision }));
    const { file, run } = fakeCluster([before, before, before, after, listing(1)]);
    expect(await run()).toBe(0);
    expect(await savedKeys(file)).toEqual(['of 1']);
  });

  it('fails if a split stalls, and leaves no file', async () => {
    const { run } = fakeCluster([listing(2, 64)], 20);
    rmSync(join(directory, 'saved'), { force: true });
    await expect(run()).rejects.toMatchObject({
      exitCode: 3,
      message: expect.stringContaining('64 of 512 slots have moved, but the split has stalled'),
    });
    expect(readdirSync(directory)).toEqual([]);
  });
});

import { FileWal } from '@cashe/wal';
import { afterEach, expect, it, jest } from '@jest/globals';
import { HostCluster } from '../support/host-cluster.js';

const MIB = 2 ** 20;

afterEach(() => void jest.restoreAllMocks());

it('snapshots a small group that pins a large log, long before the WAL is full', async () => {
  const sim = await HostCluster.start({ nodes: 1, config: { snapshotTriggerBytes: MIB } });
  const { snapshots } = (await sim.waitForLeader()).replica;
  const status = jest.spyOn(FileWal.prototype, 'status');
  const snapshotsAt = async (diskBytes: number): Promise<number> => {
    const sizes = { diskBytes, diskBytesMax: 8192 * MIB, segmentCount: 2 };
    status.mockReturnValue({ ...sizes, state: 'ready', pinning: { group: 0, index: 1 } });
    await sim.time.run(1_000);
    return snapshots.history.count;
  };
  expect(await snapshotsAt(256 * MIB)).toBe(0);
  expect(await snapshotsAt(1024 * MIB)).toBe(1);
});

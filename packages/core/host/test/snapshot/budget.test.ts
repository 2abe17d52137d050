// A snapshot on a slow disk, while its keys are being overwritten.
import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

const KEYS = 100;
const VALUE_BYTES = 50_000;
/** This is also the snapshot's memory budget. */
const TRIGGER_BYTES = 400_000;

/** Returns a node that has begun a snapshot of all keys, each of whose writes takes `writeMs`. */
async function snapshotting(writeMs: number) {
  const sim = await HostCluster.start({
    nodes: 1,
    config: { snapshotTriggerBytes: TRIGGER_BYTES },
  });
  const node = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(node);
  const write = (key: number, letter: string) =>
    client.write(node, [set(`k${key}`, letter.repeat(VALUE_BYTES))]);
  for (let key = 0; key < KEYS; key++) await write(key, 'a');
  await sim.time.run(1000);
  await write(0, 'a');

  let isBegun = false;
  const { snapshots } = node;
  const begin = snapshots.begin.bind(snapshots);
  snapshots.begin = (group, meta, done) =>
    begin(group, meta, (error, writer) => {
      isBegun = true;
      const writeNow = writer.write.bind(writer);
      writer.write = (bytes, written) => sim.time.after(writeMs, () => writeNow(bytes, written));
      done(error, writer);
    });
  const index = node.replica.store.appliedIndex;
  node.replica.snapshots.whenCovers(index, (_, reader) => reader?.close(() => undefined));
  await sim.time.until(() => isBegun, 1000, 'a snapshot');

  /** Overwrites the hottest keys first, and returns the most memory that the snapshot kept. */
  const overwrite = async (count: number): Promise<number> => {
    let keptBytes = 0;
    for (let key = KEYS - 1; key >= KEYS - count; key--) {
      expect((await write(key, 'b')).code).toBe(Code.OK);
      keptBytes = Math.max(keptBytes, node.replica.store.snapshotBytes);
    }
    return keptBytes;
  };
  return { index, node, overwrite, sim };
}

it('slows writes down instead of keeping more memory, and restores afterwards', async () => {
  const { index, node, overwrite, sim } = await snapshotting(1000);
  const keptBytes = await overwrite(20);
  expect(keptBytes).toBeGreaterThan(TRIGGER_BYTES / 2);
  expect(keptBytes).toBeLessThan(TRIGGER_BYTES + 2 * VALUE_BYTES);
  await sim.time.until(() => node.replica.snapshotIndex >= index, 60_000, 'the snapshot');
  const { bytes, entries } = node.replica.store.stats();
  node.crash();
  await node.start();
  await sim.waitForLeader();
  expect(node.replica.store.stats()).toMatchObject({ bytes, entries });
});

it('gives up a snapshot whose disk hangs, so that writes continue', async () => {
  const { index, node, overwrite } = await snapshotting(1_000_000);
  expect(await overwrite(KEYS)).toBeLessThan(TRIGGER_BYTES + 2 * VALUE_BYTES);
  expect(node.replica.snapshotIndex).toBeLessThan(index);
});

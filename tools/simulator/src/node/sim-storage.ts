/** Opens the production data directory, WAL and snapshot store on a simulated disk. */
import type { Clock, Scheduler, SnapshotReader, SnapshotStore } from '@cashe/host';
import {
  completed,
  type Directory,
  type OpenedStorage,
  openDataDirectory,
  openSnapshotStore,
  openWal,
} from '@cashe/wal';
import type { Delays } from '../run/swarm-timing.js';

interface StorageEnvironment {
  readonly delays: () => Delays;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: (bytes: number) => Uint8Array;
}

type OpenLog = OpenedStorage['openLog'];

export async function openSimStorage(
  parent: Directory,
  environment: StorageEnvironment,
): Promise<OpenedStorage> {
  const { random } = environment;
  const data = await openDataDirectory(parent, random);
  const snapshots = withSlowReads(await openSnapshotStore(parent, random), environment);
  let log: Awaited<ReturnType<OpenLog>> | undefined;
  return {
    data,
    snapshots,
    openLog: async (sizes) => {
      log = await openWal({ ...sizes, parent, environment });
      return log;
    },
    close: async () => {
      const open = log;
      log = undefined;
      if (open !== undefined) await completed((done) => open.close(done));
    },
  };
}

/** Wraps the snapshot store with small chunks and slow reads, so that a restore takes seconds. */
function withSlowReads(
  store: SnapshotStore,
  { delays, scheduler }: StorageEnvironment,
): SnapshotStore {
  const { chunkMs, chunkBytes } = delays();
  if (chunkMs === 0) return store;
  const slowed = (reader: SnapshotReader): SnapshotReader => ({
    meta: reader.meta,
    group: reader.group,
    bytes: reader.bytes,
    read: (done) =>
      reader.read((error, chunk) => scheduler.after(delays().chunkMs, () => done(error, chunk))),
    close: (done) => reader.close(done),
  });
  return {
    chunkBytesMax: Math.min(store.chunkBytesMax, chunkBytes),
    begin: (group, meta, done) => store.begin(group, meta, done),
    open: (file, done) =>
      store.open(file, (error, reader) => done(error, reader && slowed(reader))),
    list: (group, done) => store.list(group, done),
    retain: (group, files, done) => store.retain(group, files, done),
  };
}

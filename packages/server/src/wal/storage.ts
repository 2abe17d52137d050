/** Opens a data directory: takes its lock, reads its identity, then opens snapshots and the WAL. */
import type { DataDirectory, SnapshotStore } from '@cashe/host';
import { openDataDirectory } from './data-directory.js';
import { completed } from './disk.js';
import type { FileWal, WalEnvironment, WalSizes } from './file-wal.js';
import { lockDirectory } from './lock.js';
import { claimLog } from './log-owner.js';
import { closeToOthers, openNodeDisk } from './node-disk.js';
import { openWal } from './open-wal.js';
import { openSnapshotStore } from './snapshot-store.js';

interface StorageOptions {
  readonly path: string;
  readonly environment: WalEnvironment;
  /** `syncWorkerUrl` in production. If undefined, the WAL is synced on libuv's thread pool. */
  readonly syncWorker: URL | undefined;
}

/** A locked data directory. */
export interface OpenedStorage {
  readonly data: DataDirectory;
  readonly snapshots: SnapshotStore;
  /**
   * Opens the WAL. Any previously opened WAL must be closed. Set `mustExist` if the node has an
   * identity, in which case an empty WAL means that files were lost.
   */
  openLog(options: WalSizes & { readonly mustExist: boolean }): Promise<FileWal>;
  /** Returns the uid of the node that owns the log; an unowned log becomes this node's. */
  claimLog?(): Promise<string>;
  /** Closes the WAL, stops the sync thread and unlocks. No append may be in flight. */
  close(): Promise<void>;
}

/** On failure, closes everything and throws a `StorageError`. */
export async function openStorage(options: StorageOptions): Promise<OpenedStorage> {
  const { path, environment, syncWorker } = options;
  const disk = await openNodeDisk(path, { syncWorker });
  try {
    const lock = await lockDirectory(path);
    let wal: FileWal | undefined;
    const close = async (): Promise<void> => {
      const log = wal;
      wal = undefined;
      if (log !== undefined) await completed((done) => log.close(done));
      disk.close();
      await lock.release();
    };
    try {
      const random = (bytes: number): Uint8Array => environment.random(bytes);
      const data = await openDataDirectory(disk.root, random);
      // Change permissions only now that the directory is known to be a Cashe data directory.
      await closeToOthers(path);
      const snapshots = await openSnapshotStore(disk.root, random);
      const openLog: OpenedStorage['openLog'] = async (sizes) => {
        wal = undefined;
        wal = await openWal({ ...sizes, parent: disk.root, environment });
        return wal;
      };
      return { data, snapshots, openLog, claimLog: () => claimLog(disk.root, data.nodeUid), close };
    } catch (error) {
      await lock.release();
      throw error;
    }
  } catch (error) {
    disk.close();
    throw error;
  }
}

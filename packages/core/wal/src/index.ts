/** Durable storage: the WAL, snapshot files, and the data directory's identity and lock. */
export { BLOCK_HEADER_BYTES, blockBytes, checkBlock, peekBlock } from './block.js';
export { openDataDirectory } from './data-directory.js';
export { completed, type Directory, type DiskFile, type FileDone } from './disk.js';
export { AssertionFailure, corrupt, StorageError, systemError } from './errors.js';
export type { WalSizes } from './file-wal.js';
export { FileWal } from './file-wal.js';
export {
  type InspectedStorage,
  inspectStorage,
  requireUnlocked,
  type SegmentView,
} from './inspection.js';
export { lockHolder } from './lock.js';
export { openWal } from './open-wal.js';
export { parseSegmentName } from './segment.js';
export { openSnapshotStore } from './snapshot-store.js';
export { type OpenedStorage, openStorage } from './storage.js';
export { syncWorkerUrl } from './sync-thread.js';

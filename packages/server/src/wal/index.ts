/** Durable storage: the WAL, snapshot files, and the data directory's identity and lock. */
export { completed } from './disk.js';
export { corrupt, StorageError } from './errors.js';
export type { FileWal } from './file-wal.js';
export {
  type InspectedStorage,
  inspectStorage,
  requireUnlocked,
  type SegmentView,
} from './inspection.js';
export { type OpenedStorage, openStorage } from './storage.js';
export { syncWorkerUrl } from './sync-thread.js';

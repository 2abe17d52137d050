/** Gives other packages' tests the in-memory disk without loading the rest of the simulator. */
export { Inode } from '../../src/environment/inode.js';
export {
  type DiskStep,
  Folder,
  MemoryDisk,
  type OpenFile,
  type Write,
} from '../../src/environment/memory-disk.js';

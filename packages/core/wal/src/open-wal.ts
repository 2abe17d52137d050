/** Opens the WAL: runs crash recovery, and creates the first segment if there is none. */
import { BLOCK_HEADER_BYTES, blockBytes, PAGE_BYTES } from './block.js';
import { completed, type Directory, result } from './disk.js';
import { assert, corrupt } from './errors.js';
import { FileWal, type WalEnvironment, type WalSizes } from './file-wal.js';
import { recover, type ScanProgress } from './recovery.js';

export const WAL_DIRECTORY = 'wal';
/** A node has at most 129 groups, and a group of 256 nodes takes under 7 KiB of a checkpoint. */
const CHECKPOINT_BYTES_MAX = 1024 * 1024;

export interface OpenWalOptions extends WalSizes {
  /** The data directory. */
  readonly parent: Directory;
  readonly environment: WalEnvironment;
  /** True if the node has an identity, in which case an empty WAL means that files were lost. */
  readonly mustExist: boolean;
  readonly onProgress?: ScanProgress | undefined;
}

/** Throws a `StorageError`. A `corrupt` error includes the file and the offset. */
export async function openWal(options: OpenWalOptions): Promise<FileWal> {
  const { blockBytesMax, walBytesMax } = options;
  // A segment must hold a checkpoint and the largest block. The latter depends on a setting of the
  // cluster, which a joining node's configuration cannot know.
  const checkpointBytes = blockBytes(Math.min(blockBytesMax, CHECKPOINT_BYTES_MAX));
  const segmentBytes = Math.max(options.segmentBytes, checkpointBytes + blockBytes(blockBytesMax));
  assert(segmentBytes % PAGE_BYTES === 0, 'the segment size is a multiple of the page size');
  assert(
    blockBytesMax > BLOCK_HEADER_BYTES && walBytesMax >= 2 * segmentBytes,
    'WAL size limits are consistent',
  );
  const directory = await result<Directory>((done) => {
    options.parent.directory(WAL_DIRECTORY, done);
  });
  const recovered = await recover(directory, segmentBytes, options.onProgress);
  const wal = new FileWal(directory, recovered, { ...options, segmentBytes }, options.environment);
  try {
    if (options.mustExist && recovered.segments.length === 0) {
      throw corrupt(directory.path, 0, 'the node has an identity but its WAL is missing or empty');
    }
    await completed((done) => wal.start(done));
  } catch (error) {
    await completed((done) => wal.close(done));
    throw error;
  }
  return wal;
}

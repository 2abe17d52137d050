/**
 * The uid of the node that owns a log, in a file next to its segments. Replica ids repeat between
 * clusters, so nothing else reveals a log that was copied from another cluster. Older releases
 * ignore the file because its name starts with a dot.
 */
import { completed, type Directory, result } from './disk.js';
import { WAL_DIRECTORY } from './open-wal.js';
import { readRecordFile, writeRecordFile } from './record-file.js';

const OWNER_FILE = '.owner';

/** Returns the log's owner. A log that has none yet becomes that of `nodeUid`. */
export async function claimLog(root: Directory, nodeUid: string): Promise<string> {
  const directory = await result<Directory>((done) => root.directory(WAL_DIRECTORY, done));
  const names = await result<readonly string[]>((done) => directory.list(done));
  if (names.includes(OWNER_FILE)) {
    return Buffer.from(await readRecordFile(directory, OWNER_FILE)).toString('hex');
  }
  const uid = Buffer.from(nodeUid, 'hex');
  await completed((done) => writeRecordFile(directory, OWNER_FILE, uid, done));
  return nodeUid;
}

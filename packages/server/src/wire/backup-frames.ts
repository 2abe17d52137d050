/**
 * The backup file format: a header line, then one frame (length, CRC-32, BackupResponse) per
 * message from the shard leaders, then an empty frame.
 */
import { crc32 } from 'node:zlib';

export const BACKUP_FIRST_LINE = 'cashe backup 1\n';
/**
 * The first line of a file with `BackupPart` messages, which hold collections, for example. Earlier
 * releases reject this line. They would otherwise skip those keys and restore only the rest.
 */
export const BACKUP_FIRST_LINE_WITH_PARTS = 'cashe backup 2\n';
export const BACKUP_HEAD_BYTES = 8;

export function backupFrame(payload: Uint8Array): Buffer {
  const head = Buffer.alloc(BACKUP_HEAD_BYTES);
  head.writeUInt32LE(payload.length, 0);
  head.writeUInt32LE(crc32(payload), 4);
  return Buffer.concat([head, payload]);
}

/** Reads what `cashe backup` needs of a message, without the cost of decoding it. */
import { createReader } from '@cashe/codec';
import { BackupPart, BackupResponse } from '@cashe/proto';

/** The protobuf tags of BackupResponse.entries, BackupEntries.entries and BackupEntries.parts. */
const ENTRIES_TAG = 0x12;
const ENTRY_TAG = 0x0a;
const PART_TAG = 0x12;

export type BackupSummary =
  | Exclude<BackupResponse['part'], { readonly $case: 'entries' }>
  | { readonly $case: 'entries'; readonly keyCount: number; readonly hasParts: boolean };

/** Throws if the message is malformed. */
export function summarizeBackupMessage(message: Uint8Array): BackupSummary {
  const reader = createReader(message);
  if (reader.next() !== ENTRIES_TAG) {
    const { part } = BackupResponse.decode(message);
    if (part?.$case === 'entries') throw new Error('the entries do not come first in a message');
    return part;
  }
  let [keyCount, hasParts] = [0, false];
  reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === PART_TAG) {
      hasParts = true;
      if (BackupPart.decode(reader.view()).isLast) keyCount++;
    } else {
      if (tag === ENTRY_TAG) keyCount++;
      reader.skip(tag);
    }
  }
  return { $case: 'entries', keyCount, hasParts };
}

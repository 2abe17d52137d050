/** Writes the keys of a replica that no longer runs to a file that `cashe restore` reads. */
import type { Backup, CancelSignal } from '@cashe/host';
import { SavedEntries } from '@cashe/store';
import { sendBackup } from '../../frontends/grpc/backup-stream.js';
import { PartialFile } from '../../system/partial-file.js';
import { BACKUP_FIRST_LINE_WITH_PARTS, backupFrame } from '../../wire/backup-frames.js';
import type { RelaySink } from '../../wire/relay.js';
import type { SurvivingGroup } from '../offline/survivor.js';

/** The event loop runs between two chunks. */
const CHUNK_BYTES = 64 * 1024;

/** Resolves once the file and its name are durable. */
export async function saveReplica(
  replica: SurvivingGroup,
  clusterId: string,
  path: string,
  signal: CancelSignal,
): Promise<void> {
  const file = await PartialFile.create(path);
  try {
    await file.append(Buffer.from(BACKUP_FIRST_LINE_WITH_PARTS));
    await new Promise<void>((resolve, reject) => {
      const sink: RelaySink = {
        write: (response, written) => {
          if (signal.aborted) reject(new Error('the node is stopping'));
          else if (response.$case === 'backup') {
            file.append(backupFrame(response.value)).then(written).catch(reject);
          }
        },
        end: (failure) => (failure === undefined ? resolve() : reject(new Error(failure.details))),
        onClosed: () => undefined,
      };
      sendBackup(sink, backupOf(replica), { clusterId, cache: undefined }, true);
    });
    await file.append(backupFrame(new Uint8Array(0)));
    await file.commit();
  } catch (error) {
    await file.abandon();
    throw error;
  }
}

/** The backup dates from the replica's last entry, as do the remaining TTLs of its keys. */
function backupOf({ log, store }: SurvivingGroup): Backup {
  const saved = new SavedEntries();
  store.beginSnapshot();
  return {
    group: log.group,
    state: store.stats(),
    timeMs: log.lastEntryWallTimeMs || Date.now(),
    cut: undefined,
    read: (done) => {
      const bytes = store.scanSnapshot(CHUNK_BYTES);
      if (bytes === undefined) saved.finish();
      done(undefined, bytes && saved.push(bytes));
    },
    close: () => undefined,
  };
}

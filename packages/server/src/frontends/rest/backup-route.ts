/** `POST /v1/cluster/backup`: streams a file that `cashe restore` reads. */

import { PassThrough } from 'node:stream';
import type { Origin } from '@cashe/codec';
import { BackupResponse } from '@cashe/proto';
import type { FastifyInstance } from 'fastify';
import { BACKUP_FIRST_LINE_WITH_PARTS, backupFrame } from '../../wire/backup-frames.js';
import { endsBackup } from '../../wire/backup-messages.js';
import { throwRejection } from '../shared/admin-calls.js';
import type { CallContext } from '../shared/dispatcher.js';
import { rejectedCall } from '../shared/failure.js';
import type { RestNode, RouteParts } from './parts.js';
import { responseStreamOf } from './route-handlers.js';
import { otherErrors, timeoutQuery } from './schemas.js';

/** Kept low because each backup reads the disk at full speed. */
const backupsMax = 2;

export function addBackupRoute(scope: FastifyInstance, { node, served }: RouteParts): void {
  let backups = 0;
  const backup = served.handle('backup', async (_request, reply, call) => {
    throwRejection(node.dispatcher.calls.checkNodeAdmin(call.origin, 'backup'));
    const { groups, slotsRevision } = await shardsOf(call);
    if (backups === backupsMax) {
      throw rejectedCall('RESOURCE_EXHAUSTED', `this node already serves ${backupsMax} backups`);
    }
    if (reply.raw.destroyed) return reply.hijack();
    const file = new PassThrough();
    backups += 1;
    file.once('close', () => {
      backups -= 1;
    });
    responseStreamOf(reply).onEnded(() => file.destroy());
    // Until the first shard responds, a failure can still set the HTTP status.
    let hasBegun = false;
    await new Promise<void>((resolve, reject) => {
      const write = (frame: Buffer, written: () => void): void => {
        if (!hasBegun) file.write(BACKUP_FIRST_LINE_WITH_PARTS);
        hasBegun = true;
        file.write(frame, () => written());
        resolve();
      };
      const copyAll = async (): Promise<void> => {
        let cut: string | undefined = 'new';
        for (const group of groups)
          cut = await copy(node, { group, cut }, call.origin, file, write);
        // Keys that moved during the backup may be missing or duplicated.
        const after = await shardsOf(call);
        const isSame =
          after.groups.length === groups.length && after.slotsRevision === slotsRevision;
        if (!isSame) throw splitting();
        file.end(backupFrame(new Uint8Array(0)));
      };
      copyAll().catch((error: Error) => {
        if (!hasBegun) reject(error);
        else if (!file.destroyed) file.destroy(error);
      });
    });
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    reply.header('content-disposition', `attachment; filename="cashe-${time}.backup"`);
    return reply.type('application/octet-stream').send(file);
  });
  scope.post('/cluster/backup', { schema }, backup);
}

/** The groups that hold keys: all except the meta group, unless it is the only group. */
async function shardsOf(
  call: CallContext,
): Promise<{ groups: number[]; slotsRevision: number | undefined }> {
  const members = await call.send({ kind: 'listMembers' }, 'members');
  if (members.splitting !== undefined) throw splitting();
  const groups = [...new Set(members.replicas.map(({ group }) => group))];
  const { slotsRevision } = members;
  return { groups: groups.filter((group) => group > 0 || groups.length === 1), slotsRevision };
}

function splitting(): Error {
  return rejectedCall(
    'UNAVAILABLE',
    'a shard is being split or merged; try again when that has finished',
  );
}

/** Resolves to the cut for the next shard. */
function copy(
  node: RestNode,
  { group, cut }: { readonly group: number; readonly cut: string | undefined },
  origin: Origin,
  file: PassThrough,
  write: (frame: Buffer, written: () => void) => void,
): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const listeners: (() => void)[] = [];
    let isComplete = false;
    let first: BackupResponse['part'];
    const end = (reason = 'it ended early'): void => {
      file.off('close', end);
      for (const listener of listeners.splice(0)) listener();
      if (isComplete) resolve(first?.$case === 'start' ? first.value.cut : undefined);
      else reject(rejectedCall('UNAVAILABLE', `the backup of group ${group} failed: ${reason}`));
    };
    if (file.destroyed) {
      end();
      return;
    }
    file.once('close', end);
    node.backup(
      group,
      origin,
      {
        write: (response, written) => {
          if (response.$case !== 'backup' || file.destroyed) return;
          first ??= BackupResponse.decode(response.value).part;
          isComplete = endsBackup(response.value);
          write(backupFrame(response.value), written);
        },
        end: (failure) => end(failure?.details),
        onClosed: (listener) => (file.destroyed ? listener() : listeners.push(listener)),
      },
      cut,
    );
  });
}

const schema = {
  operationId: 'backup',
  summary: 'Downloads a backup of all keys, for `cashe restore`',
  description:
    'Requires the admin permission. If a leader changes or slots move during the download, ' +
    'the connection is closed early, and `cashe restore` rejects the incomplete file.',
  querystring: timeoutQuery,
  response: {
    200: {
      description: 'The backup file.',
      content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
    },
    ...otherErrors,
  },
};

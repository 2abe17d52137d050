import { Code, type EntryCommand } from '@cashe/codec';
import { outdatedMember, upgradeFirst } from '../node/version-gate.js';
import type { AdminResponse } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { CommandResult } from '../requests/writes.js';
import { rejection } from './rejection.js';

/**
 * Proposes the log entry for an admin call on the meta group's leader. Calls `next` once the entry
 * is applied successfully, and otherwise `done` with the error.
 */
export function runCommand(
  replica: Pick<Replica, 'command' | 'store'>,
  command: EntryCommand,
  deadlineMs: number,
  done: (response: AdminResponse) => void,
  next: (result: CommandResult) => void,
): void {
  const older = outdatedMember(replica.store.nodes(), command);
  if (older !== undefined) {
    done(rejection(Code.INVALID_ARGUMENT, upgradeFirst(older)));
    return;
  }
  const queued = replica.command(command, deadlineMs, (result) => {
    const { code, outcome, message } = result;
    if (code === Code.OK) next(result);
    else done({ kind: 'admin', result: 'refused', code, outcome, message });
  });
  if (!queued) done(rejection(Code.BUSY, 'too many commands are waiting'));
}

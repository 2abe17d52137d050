import { Code, type ControlOp, formatVersionOf } from '@cashe/codec';
import { olderThan, upgradeFirst } from '../context/version-gate.js';
import type { AdminResponse } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import type { ControlResult } from '../writes/writes.js';
import { rejection } from './rejection.js';

/**
 * Proposes the log entry for an admin call on the meta group's leader. Calls `next` once the entry
 * is applied successfully, and otherwise `done` with the error.
 */
export function runControl(
  replica: Pick<Replica, 'proposeControl' | 'store'>,
  control: ControlOp,
  deadlineMs: number,
  done: (response: AdminResponse) => void,
  next: (result: ControlResult) => void,
): void {
  const older = olderThan(replica.store.nodes(), formatVersionOf(control));
  if (older !== undefined) {
    done(rejection(Code.INVALID_ARGUMENT, upgradeFirst(older)));
    return;
  }
  const queued = replica.proposeControl(control, deadlineMs, (result) => {
    const { code, outcome, message } = result;
    if (code === Code.OK) next(result);
    else done({ kind: 'admin', result: 'rejected', code, outcome, message });
  });
  if (!queued) done(rejection(Code.BUSY, 'too many control ops are waiting'));
}

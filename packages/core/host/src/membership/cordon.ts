/** Cordons or uncordons a node. A cordoned node avoids leadership and promotion to voter. */
import { Code } from '@cashe/codec';
import { rejection } from '../control/rejection.js';
import { runControl } from '../control/run-control.js';
import type { AdminResponse, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface Cordon {
  readonly nodeId: string;
  readonly cordoned: boolean;
}

/**
 * Commits the node's cordon flag in the meta group. Each group's leader then acts on it
 * independently.
 */
export function setCordon(
  { nodeId, cordoned }: Cordon,
  { meta, log }: { readonly meta: Pick<Replica, 'proposeControl' | 'store'>; readonly log: Logger },
  deadlineMs: number,
  done: (response: AdminResponse) => void,
): void {
  const node = meta.store.nodes().find((record) => record.nodeId === nodeId);
  if (node === undefined) {
    done(rejection(Code.NOT_FOUND, `no member has the id ${nodeId}`));
    return;
  }
  if (node.cordoned === cordoned) {
    done({ kind: 'admin', result: 'cordonSet' });
    return;
  }
  const { nodeUid } = node;
  const kept = { clientAddress: '', raftAddress: '', formatVersionMax: 0, leaving: false };
  runControl(meta, { kind: 'updateNode', nodeUid, ...kept, cordoned }, deadlineMs, done, () => {
    log.info(cordoned ? 'member cordoned' : 'member uncordoned', { nodeId });
    done({ kind: 'admin', result: 'cordonSet' });
  });
}

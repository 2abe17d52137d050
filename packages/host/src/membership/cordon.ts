/** A node that an operator keeps leaders and new votes away from (R46): group 0 records it. */
import { Code } from '@cashe/codec';
import { runCommand } from '../admin/admin-command.js';
import { refusal } from '../admin/rejection.js';
import type { AdminResponse, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface Cordon {
  readonly nodeId: string;
  readonly cordoned: boolean;
}

/** On the leader of group 0; what follows from it the leaders of all groups do by themselves. */
export function setCordon(
  { nodeId, cordoned }: Cordon,
  { meta, log }: { readonly meta: Pick<Replica, 'command' | 'store'>; readonly log: Logger },
  deadlineMs: number,
  done: (answer: AdminResponse) => void,
): void {
  const node = meta.store.nodes().find((record) => record.nodeId === nodeId);
  if (node === undefined) {
    done(refusal(Code.NOT_FOUND, `no member has the id ${nodeId}`));
    return;
  }
  if (node.cordoned === cordoned) {
    done({ kind: 'admin', result: 'cordonSet' });
    return;
  }
  const { nodeUid } = node;
  const kept = { clientAddress: '', raftAddress: '', formatVersionMax: 0, leaving: false };
  runCommand(meta, { kind: 'updateNode', nodeUid, ...kept, cordoned }, deadlineMs, done, () => {
    log.info(cordoned ? 'member cordoned' : 'member uncordoned', { nodeId });
    done({ kind: 'admin', result: 'cordonSet' });
  });
}

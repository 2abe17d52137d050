import type { Raft } from '@cashe/raft';
import { decodeEntry, type StateMachine } from '@cashe/store';

interface MetaReplica {
  readonly raft: Pick<Raft, 'unapplied'>;
  readonly store: Pick<StateMachine, 'nodes'>;
}

/**
 * The newest log format in a node's record as of the end of the log, or 0 without a record.
 * Unapplied entries count: the stored commit index lags, so after a restart they may include some
 * that the cluster has already acted on.
 */
export function recordedFormat({ raft, store }: MetaReplica, nodeUid: string): number {
  let format = store.nodes().find((node) => node.nodeUid === nodeUid)?.formatVersionMax ?? 0;
  for (const { kind, data } of raft.unapplied()) {
    const control = kind === 'normal' ? decodeEntry(data).header.control : undefined;
    if (control?.kind !== 'updateNode' || control.nodeUid !== nodeUid) continue;
    // An update with format 0 keeps the record's.
    format = control.formatVersionMax || format;
  }
  return format;
}

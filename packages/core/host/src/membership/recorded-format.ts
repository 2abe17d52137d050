import type { Raft } from '@cashe/raft';
import { decodeEntry, type StateMachine } from '@cashe/store';

interface MetaReplica {
  readonly raft: Pick<Raft, 'unapplied'>;
  readonly store: Pick<StateMachine, 'appliedIndex' | 'nodes'>;
}

/**
 * Call this at startup. The result returns the log format in the node's record, or 0 without one.
 *
 * The commit index on disk lags, so startup may leave a committed update of the record unapplied.
 * That update counts until its index is applied.
 */
export function trackRecordedFormat(meta: MetaReplica, nodeUid: string): () => number {
  let update = { index: 0, format: 0 };
  for (const { data, index, kind } of meta.raft.unapplied()) {
    const control = kind === 'normal' ? decodeEntry(data).header.control : undefined;
    if (control?.kind !== 'updateNode' || control.nodeUid !== nodeUid) continue;
    // Format 0 leaves the record's format unchanged.
    if (control.formatVersionMax !== 0) update = { index, format: control.formatVersionMax };
  }
  return () => {
    // Read the store each time, because installing a snapshot replaces it.
    const { store } = meta;
    if (store.appliedIndex < update.index) return update.format;
    return store.nodes().find((node) => node.nodeUid === nodeUid)?.formatVersionMax ?? 0;
  };
}

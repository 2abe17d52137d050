/**
 * Enables or disables lease reads in the Raft core according to the applied settings. Leases are
 * also suspended while the leader's log holds an unapplied settings change. A follower may apply
 * that change first, and would then no longer honour its lease grants after a restart.
 */
import type { LogIndex } from '@cashe/raft';
import type { ReplicaView } from '../context/replica-context.js';
import type { BuiltEntry } from '../writes/writes.js';

export class LeasePermission {
  readonly #replica: Pick<ReplicaView<'allowLeases'>, 'raft' | 'store' | 'leads'>;
  /** The settings revision last passed to the core, or 0 while leases are suspended. */
  #revision = 0;
  /** The index of the last settings change that this replica appended. */
  #changeIndex: LogIndex = 0;

  constructor(replica: Pick<ReplicaView<'allowLeases'>, 'raft' | 'store' | 'leads'>) {
    this.#replica = replica;
    this.applied();
  }

  /** Called after the leader appends entries at `firstIndex`. */
  appended(built: readonly BuiltEntry[], firstIndex: LogIndex): void {
    const place = built.findLastIndex(
      ({ decoded }) => decoded.payload.header.control?.kind === 'changeSettings',
    );
    if (place < 0) return;
    this.#changeIndex = firstIndex + place;
    this.#revision = 0;
    this.#replica.raft.allowLeases(undefined);
  }

  /** Called after entries are applied. */
  applied(): void {
    const { raft, store, leads } = this.#replica;
    const revision = store.settingsRevision();
    // Wait only while leading, because a former leader's entry may never commit.
    const isChanging = leads && store.appliedIndex < this.#changeIndex;
    if (revision === this.#revision || isChanging) return;
    this.#revision = revision;
    raft.allowLeases(store.settings().reads === 'lease' ? store.appliedIndex : undefined);
  }
}

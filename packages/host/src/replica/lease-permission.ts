/**
 * Whether reads may rest on leases (R57): what the applied settings say, and not while the leader's
 * own log holds a change of them. Who knows that such a change is committed may forget its promises
 * by a restart, and the leader may apply it later than others.
 */
import type { LogIndex } from '@cashe/raft';
import type { BuiltEntry } from '../requests/writes.js';
import type { ReplicaView } from './replica-context.js';

export class LeasePermission {
  readonly #replica: Pick<ReplicaView, 'raft' | 'store' | 'leads'>;
  /** Of the settings that the core was told of; 0: it does not rest on any. */
  #revision = 0;
  /** Up to here the log holds changes of the settings. */
  #changeIndex: LogIndex = 0;

  constructor(replica: Pick<ReplicaView, 'raft' | 'store' | 'leads'>) {
    this.#replica = replica;
    this.applied();
  }

  /** The leader appended these from `firstIndex` on. */
  appended(built: readonly BuiltEntry[], firstIndex: LogIndex): void {
    const place = built.findLastIndex(
      ({ decoded }) => decoded.payload.header.command?.kind === 'changeSettings',
    );
    if (place < 0) return;
    this.#changeIndex = firstIndex + place;
    this.#revision = 0;
    this.#replica.raft.allowLeases(undefined);
  }

  /** The state machine went on. */
  applied(): void {
    const { raft, store, leads } = this.#replica;
    const revision = store.settingsRevision();
    // What a leader of the past appended may never be committed.
    const isChanging = leads && store.appliedIndex < this.#changeIndex;
    if (revision === this.#revision || isChanging) return;
    this.#revision = revision;
    raft.allowLeases(store.settings().reads === 'lease' ? store.appliedIndex : undefined);
  }
}

/**
 * After `cashe recover --group`, the shard's other replicas are deleted like any that has moved.
 * Those that may have acknowledged further writes are first saved and reported. A node can learn of
 * its replica's removal from any peer, so all nodes store where each recovered log ended, and pass
 * that on in their hellos.
 */
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Cluster } from '@cashe/host';
import type { LogEnd } from '@cashe/proto';
import { type Admission, type Pausing, pause } from '../bootstrap/admission.js';
import { readGroup } from '../offline/survivor.js';
import type { NodeServices } from '../services.js';
import type { OpenLog } from '../wiring/storage.js';
import type { Conflicts } from './conflicts.js';
import { endsHistory, withRecoveries } from './history.js';
import { saveReplica } from './saved-replica.js';

/** Each attempt loads the whole shard. */
const SAVE_AGAIN_MS = 30_000;

interface Member {
  readonly admission: Admission;
  readonly cluster: Cluster;
  readonly conflicts: Conflicts;
  readonly openLog: OpenLog;
  readonly pausing: Pausing;
}

export class RecoveredShards {
  readonly #node: NodeServices;
  readonly #member: Member;
  /** By group, the last log index when this node started. */
  readonly #startIndexes: ReadonlyMap<number, number>;
  #known: LogEnd[];

  constructor(node: NodeServices, member: Member) {
    this.#node = node;
    this.#member = member;
    this.#known = member.admission.identity.recoveredShards ?? [];
    const logs = member.openLog.wal.groupLogs();
    this.#startIndexes = new Map(logs.map(({ group, lastIndex }) => [group, lastIndex]));
  }

  get known(): LogEnd[] {
    return this.#known;
  }

  learn(logs: readonly LogEnd[]): void {
    const { pausing } = this.#member;
    const recoveredShards = withRecoveries(this.#known, logs);
    if (isDeepStrictEqual(recoveredShards, this.#known) || pausing.signal.aborted) return;
    this.#known = recoveredShards;
    const { log, storage } = this.#node;
    storage.amendIdentity({ recoveredShards }).catch((error: Error) => {
      log.warn('failed to record the recovery of a shard', { error: error.message });
    });
  }

  /** Returns a function that saves the replica, if it must be saved. */
  beforeDeleting(group: number): ((done: () => void) => void) | undefined {
    const { cluster, conflicts } = this.#member;
    const status = cluster.host.replicas.get(group)?.raft.status();
    if (status === undefined) return undefined;
    const { commitIndex, configuration, lastIndex, lastTerm, replicaId } = status;
    const replica = {
      group,
      replicaId,
      term: lastTerm!,
      index: lastIndex,
      isOnlyVoter: isDeepStrictEqual(configuration.voters, [replicaId]),
      hasCommitted: commitIndex > (this.#startIndexes.get(group) ?? 0),
      shardTerm: cluster.leaders()[group]?.term ?? 0,
    };
    if (!endsHistory(replica, this.#known)) return undefined;
    // A data directory may contain other files only if their names begin with a dot.
    const file = resolve(this.#node.options.dataDir, `.group-${group}-${replicaId}.backup`);
    const onSaved = conflicts.onShardHistory(group, file);
    return (done) => void this.#save(group, file, () => onSaved().then(done));
  }

  /** Tries until it succeeds or the node stops, because the replica must not be deleted before. */
  async #save(group: number, file: string, onSaved: () => Promise<void>): Promise<void> {
    const { admission, openLog, pausing } = this.#member;
    const { wal, snapshots } = openLog;
    const { signal } = pausing;
    while (!signal.aborted) {
      try {
        // The stopped replica had not applied the entries that it did not know to be committed.
        const replica = await readGroup(wal, snapshots, wal.groupLog(group)!, admission);
        await saveReplica(replica, admission.genesis.clusterId, file, signal);
        if (!signal.aborted) await onSaved();
        return;
      } catch (error) {
        if (signal.aborted) return;
        const fields = { group, file, error: (error as Error).message };
        this.#node.log.error('failed to save a replica, which is kept until that succeeds', fields);
      }
      await pause(pausing, SAVE_AGAIN_MS, signal);
    }
  }
}

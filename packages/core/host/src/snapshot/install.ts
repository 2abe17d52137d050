/**
 * Installs a leader's snapshot without a second copy of the state. The replica receives the file,
 * drops its keys and restores the new ones. Only then does the Raft core see the message, because
 * installing is irreversible. Until then the old snapshot and the log stay as they are, so after a
 * crash or a failed restore they give the old state again. See docs/internals/store.md#snapshots.
 *
 * While the follower restores the file into its freed pages, it still votes and responds to
 * heartbeats, but forwards all reads, takes no entries and does not campaign.
 */
import type { InstallSnapshotRequest, SnapshotMeta } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { ArrivingSnapshot, SnapshotSink } from '../ports.js';
import type { Work } from '../telemetry/progress.js';
import { Rebuild, type RebuildPorts } from './rebuild.js';
import { Arrival, type Done } from './receive.js';
import { restoreSnapshot } from './restore.js';
import type { SnapshotFiles } from './throttle.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'log' | 'wake'>;

export interface InstallingReplica extends ReplicaView<'needsSnapshot' | 'step'> {
  readonly store: StateMachine;
  /** Switches to a state machine with the same applied index. */
  replaceStore(store: StateMachine): void;
}

/** A snapshot that a leader offers. */
interface Offer {
  readonly message: InstallSnapshotRequest;
  readonly sizeBytes: number;
  /** The files to restore from, which may be throttled. */
  readonly files: SnapshotFiles;
  readonly isThrottled: boolean;
  /** Passes the message to the Raft core at once. */
  deliver(): void;
  /** Called once: with an error, or with whether the snapshot was restored. */
  ended(result: Error | boolean): void;
}

/** The file is durable. */
interface Received {
  readonly offer: Offer;
  readonly arrival: Arrival;
  readonly file: string;
  readonly done: Done;
}

interface Restored extends Received {
  readonly store: StateMachine;
  readonly atMs: number;
}

type State =
  | { readonly kind: 'idle' }
  | { readonly kind: 'receiving'; readonly arrival: Arrival }
  | ({ readonly kind: 'received' } & Received)
  | ({ readonly kind: 'restoring' } & Received)
  | ({ readonly kind: 'restored' } & Restored)
  | { readonly kind: 'rebuilding'; readonly rebuild: Rebuild };

interface Installed {
  readonly file: string;
  readonly bytes: number;
  readonly store: StateMachine;
}

const IDLE: State = { kind: 'idle' };

/**
 * A restored snapshot waits this long for a leader. Then the replica returns to its old state,
 * because the group may need it as a candidate.
 */
const LEADERLESS_MS_MAX = 30_000;

export class SnapshotInstall {
  readonly #replica: InstallingReplica;
  readonly #context: Context;
  readonly #ports: RebuildPorts;
  #state: State = IDLE;
  #restoredBytes = 0;
  #isStopped = false;

  constructor(replica: InstallingReplica, context: Context, ports: RebuildPorts) {
    this.#replica = replica;
    this.#context = context;
    this.#ports = ports;
  }

  get isActive(): boolean {
    const state = this.#state;
    if (state.kind === 'rebuilding' && this.#isStopped) return state.rebuild.isReading;
    return state.kind !== 'idle';
  }

  /** Whether the replica's state machine lacks its keys. */
  get hasDroppedKeys(): boolean {
    const { kind } = this.#state;
    return kind === 'restoring' || kind === 'restored' || kind === 'rebuilding';
  }

  get arriving(): ArrivingSnapshot | undefined {
    return 'arrival' in this.#state ? this.#state.arrival.arriving : undefined;
  }

  get work(): Work | undefined {
    const state = this.#state;
    if (state.kind === 'idle') return undefined;
    if (state.kind === 'rebuilding') return state.rebuild.work;
    const { receivedBytes, sizeBytes: total } = state.arrival.arriving;
    return this.hasDroppedKeys
      ? { step: 'loading the received snapshot', done: this.#restoredBytes, total }
      : { step: 'receiving a snapshot', done: receivedBytes, total };
  }

  /** Must not be called while `isActive`. */
  receive(offer: Offer): SnapshotSink {
    const arrival: Arrival = new Arrival({
      snapshots: this.#ports.snapshots,
      group: this.#replica.group,
      meta: offer.message.snapshot,
      sizeBytes: offer.sizeBytes,
      received: (file, done) => this.#enter({ kind: 'received', offer, arrival, file, done }),
      failed: (error) => {
        this.#state = IDLE;
        offer.ended(error ?? false);
      },
    });
    this.#state = { kind: 'receiving', arrival };
    return arrival;
  }

  /** Called in every main loop iteration. `isTaking` means that a snapshot reads the old keys. */
  step(isTaking: boolean): void {
    const state = this.#state;
    if (state.kind === 'received') this.#restore(state, isTaking);
    else if (state.kind === 'restored') this.#deliver(state);
    else if (state.kind === 'rebuilding') this.#stepRebuild(state.rebuild);
  }

  /** Called when the core has accepted the snapshot. */
  installed({ lastIncludedIndex }: SnapshotMeta): Installed {
    const state = this.#state;
    const isRestored = state.kind === 'restored' && state.store.appliedIndex === lastIncludedIndex;
    if (!isRestored) throw new Error('the core installed a snapshot that was not received');
    const { offer, file, store, done } = state;
    this.#state = IDLE;
    offer.ended(true);
    const hasNewLeader = this.#replica.raft.status().leaderId !== offer.message.from;
    done(hasNewLeader ? new Error('the shard has another leader') : undefined);
    return { file, store, bytes: offer.sizeBytes };
  }

  /** Called when the replica stops. */
  stop(): void {
    this.#isStopped = true;
    const state = this.#state;
    if (state.kind !== 'received' && state.kind !== 'restored') return;
    this.#state = IDLE;
    if (state.kind === 'restored') state.store.releaseKeys();
    state.done(new Error('the replica on this node has stopped'));
  }

  #enter(state: State): void {
    this.#state = state;
    if (this.#isStopped) this.stop();
    this.#context.wake();
  }

  #restore(received: Received, isTaking: boolean): void {
    const { offer, arrival, file, done } = received;
    const { raft, store } = this.#replica;
    const { persistedIndex, role } = raft.status();
    if (!raft.needsSnapshot(offer.message.snapshot)) {
      this.#state = IDLE;
      offer.ended(false);
      done(undefined);
      offer.deliver();
      return;
    }
    if (role === 'leader' || role === 'candidate') {
      this.#reject(received, new Error('this replica is no follower'));
      return;
    }
    arrival.progress += 1;
    // The old state can be rebuilt only from entries that are durable.
    if (isTaking || persistedIndex < store.appliedIndex) return;
    this.#state = { ...received, kind: 'restoring' };
    this.#replica.replaceStore(store.dropKeys());
    const { pageMemory, scheduler } = this.#ports;
    this.#restoredBytes = 0;
    const onProgress = (doneBytes: number): void => {
      this.#restoredBytes = doneBytes;
      arrival.progress += 1;
    };
    restoreSnapshot(
      offer.files,
      file,
      { pageMemory, scheduler, onProgress, isThrottled: offer.isThrottled },
      (error, restored) => {
        if (restored === undefined) this.#rebuild(received, error ?? new Error('unreadable'));
        else {
          const atMs = this.#context.clock.nowMs();
          this.#enter({ ...received, kind: 'restored', store: restored, atMs });
        }
      },
    );
  }

  /**
   * A snapshot holds only committed entries, which every later leader has too. So if its sender
   * has been deposed meanwhile, the core gets it as if from the current leader.
   */
  #deliver(restored: Restored): void {
    const { raft } = this.#replica;
    const { message, deliver } = restored.offer;
    const { currentTerm: term, leaderId: from } = raft.status();
    if (this.#context.clock.nowMs() - restored.atMs > LEADERLESS_MS_MAX) {
      restored.store.releaseKeys();
      this.#rebuild(restored, new Error('the shard has no leader'));
    } else if (message.term >= term) deliver();
    else if (from !== 0) raft.step({ ...message, from, term });
  }

  #reject({ offer, done }: Received, error: Error): void {
    this.#state = IDLE;
    offer.ended(error);
    done(error);
  }

  #rebuild(received: Received, error: Error): void {
    this.#reject(received, error);
    if (this.#isStopped) return;
    const { group, store } = this.#replica;
    const rebuild = new Rebuild(group, store.appliedIndex, this.#ports, this.#context);
    this.#enter({ kind: 'rebuilding', rebuild });
  }

  #stepRebuild(rebuild: Rebuild): void {
    const store = rebuild.step();
    if (store === undefined) return;
    this.#state = IDLE;
    this.#replica.replaceStore(store);
    const { group } = this.#replica;
    this.#context.log.info('previous state rebuilt', { group, index: store.appliedIndex });
  }
}

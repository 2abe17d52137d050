/**
 * One replica's support for clients that cache: load tokens, the feed of changed keys, and leases.
 * The key-value API and Redis commands both use it.
 */
import type { KeySpan } from '@cashe/codec';
import { HandOffs } from '../context/key-ownership.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { CacheReads } from './cache-reads.js';
import { ClientLeases, type LeasingShard } from './client-leases.js';
import { KeyChanges } from './key-changes.js';
import { KeyFeed } from './key-feed.js';
import type { LoadGate, UnappliedEntries } from './load-gate.js';

type Context = Pick<
  ReplicaContext,
  'clock' | 'loadMemory' | 'log' | 'members' | 'observer' | 'random'
>;

type CachingOwner = ReplicaView<never, 'listenToKeys'> & LeasingShard;

export class ReplicaCaching {
  readonly keyChanges: KeyChanges;
  readonly keyFeed: KeyFeed;
  readonly reads: CacheReads;
  readonly loads: LoadGate;
  readonly leases: ClientLeases;
  readonly #context: Context;
  readonly #handOffs: HandOffs;

  constructor(replica: CachingOwner, context: Context, unapplied: UnappliedEntries) {
    this.#context = context;
    this.#handOffs = new HandOffs(replica);
    this.keyChanges = new KeyChanges(() => replica.store);
    this.keyFeed = new KeyFeed(replica, this.keyChanges);
    this.reads = new CacheReads(replica, {
      feed: this.keyFeed,
      memory: context.loadMemory,
      unapplied,
      nowMs: () => context.clock.nowMs(),
      random: context.random,
    });
    this.loads = this.reads.loads;
    this.leases = new ClientLeases(replica, {
      feed: this.keyFeed,
      reads: this.reads,
      log: context.log,
      observer: context.observer,
      members: context.members,
      nowMs: () => context.clock.nowMs(),
    });
  }

  /** Whether a client would learn that the key, or without one any key, has been reclaimed. */
  awaitsExpiry(key: KeySpan | undefined): boolean {
    return this.keyChanges.hasListeners && (key === undefined || this.keyFeed.hasReaders);
  }

  /** Called after entries are applied. */
  applied(): void {
    this.loads.entriesApplied();
    if (this.#handOffs.take()) this.reads.handedOff(this.#handOffs.isKept);
    this.leases.applied();
  }

  tick(nowMs: number): void {
    this.keyFeed.tick(nowMs);
    this.leases.tick(nowMs);
    this.#context.loadMemory.expire(nowMs);
  }

  stepDown(): void {
    this.keyFeed.end();
    this.reads.stepDown();
  }
}

/** A near cache's position in the changes of one shard, and the syncs that advance it. */

import {
  hashTag,
  NEAR_USED_KEYS_MAX,
  type NearChange,
  type NearState,
  type NearSync,
} from '@cashe/codec/api';
import { nextTurn } from '@cashe/engine/api';
import { type LeasePorts, NearLease } from './near-lease.js';

/** With this many syncs in flight, further reads share one sync, sent when any of them ends. */
const SYNCS_MAX = 8;
/** Syncs report the keys that were served from memory at this interval, up to this length. */
const USE_REPORT_MS = 250;
const USED_KEYS_LENGTH_MAX = 65_536;
/** A key of this length has room for the suffix of a routing key. */
const ROUTED_LENGTH_MAX = 4_096;

export interface ShardPorts extends LeasePorts {
  /** Returns the same array until the prefixes change. */
  prefixes(): readonly string[];
  /** Resolves with undefined if the node's release has no syncs. */
  sync(routingKey: string, sync: NearSync): Promise<NearState | undefined>;
  changed(shard: NearShard, change: NearChange): void;
  /** The changes since the position are unknown. */
  lost(shard: NearShard): void;
}

export class NearShard {
  readonly group: number;
  readonly epoch: string;
  /**
   * All changes that were acknowledged before this time have been applied. Only a sync shows that,
   * because the read of one key does not wait for a prepared transaction on another.
   */
  confirmedMs: number = Number.NEGATIVE_INFINITY;
  /** A value that was read before this offset may have missed a tag's invalidation. */
  offsetMin: number;
  readonly lease: NearLease;
  readonly #ports: ShardPorts;
  readonly #routingKey: string;
  #offset: number;
  /** Oldest first. */
  readonly #inFlight = new Set<{ readonly sentMs: number; readonly done: Promise<void> }>();
  #next: Promise<void> | undefined;
  #usedKeys: string[] = [];
  #usedLength = 0;
  #reportedMs = Number.NEGATIVE_INFINITY;

  /** `key` was read at this position. */
  constructor(ports: ShardPorts, { epoch, group, offset }: NearState, key: string) {
    this.group = group;
    this.epoch = epoch;
    this.offsetMin = offset;
    this.#offset = offset;
    this.#ports = ports;
    this.#routingKey = routingKeyOf(key);
    this.lease = new NearLease(ports, this);
  }

  /** Queues a recency hint. Returns false if the next report is full. */
  used(key: string): boolean {
    const isFull = this.#usedKeys.length >= NEAR_USED_KEYS_MAX;
    if (isFull || this.#usedLength > USED_KEYS_LENGTH_MAX) return false;
    this.#usedKeys.push(key);
    this.#usedLength += key.length;
    return true;
  }

  /** When the oldest sync in flight was sent. */
  get askedMs(): number | undefined {
    return this.#inFlight.values().next().value?.sentMs;
  }

  /**
   * Resolves when a sync that was sent at or after `sinceMs` has succeeded or failed. With
   * `isGathered`, the sync is coalesced like the read of a change log: it waits for a sync in
   * flight to end, and then for the end of the event loop iteration.
   */
  sync(sinceMs: number, isGathered = false): Promise<void> {
    for (const { done, sentMs } of this.#inFlight) if (sentMs >= sinceMs) return done;
    // Even the wait for a resolved promise lets the reads of one callback share the sync.
    this.#next ??= this.#turn(isGathered).then(() => {
      this.#next = undefined;
      const sentMs = this.#ports.nowMs();
      const done: Promise<void> = this.#catchUp(sentMs).then(() => {
        this.#inFlight.delete(running);
      });
      const running = { sentMs, done };
      this.#inFlight.add(running);
      return done;
    });
    return this.#next;
  }

  #turn(isGathered: boolean): Promise<void> {
    return isGathered ? this.#vacancy(1).then(nextTurn) : this.#vacancy(SYNCS_MAX);
  }

  #vacancy(inFlightMax: number): Promise<void> {
    if (this.#inFlight.size < inFlightMax) return Promise.resolve();
    return Promise.race(Array.from(this.#inFlight, ({ done }) => done));
  }

  async #catchUp(sentMs: number): Promise<void> {
    const request = this.syncAt(sentMs);
    // If the sync fails, the waiting calls read from the cluster, and get their own errors.
    const state = await this.#ports.sync(this.#routingKey, request).catch(() => 'failed' as const);
    if (state === 'failed') return;
    const offset = this.#offset;
    this.apply(request, state, sentMs);
    if (state?.hasMore && this.#offset > offset) void this.sync(this.#ports.nowMs());
  }

  syncAt(sentMs: number): NearSync {
    const usedKeys = this.#takeUsedKeys(sentMs);
    return { epoch: this.epoch, offset: this.#offset, prefixes: this.#ports.prefixes(), usedKeys };
  }

  apply({ prefixes }: NearSync, state: NearState | undefined, sentMs: number): void {
    if (state === undefined || state.hasGap) {
      this.#ports.lost(this);
      return;
    }
    // The response lacks the changes of a prefix that was added meanwhile.
    if (prefixes !== this.#ports.prefixes()) return;
    for (const change of state.changes) {
      if (change.isTag) this.offsetMin = Math.max(this.offsetMin, change.offset + 1);
      this.#ports.changed(this, change);
    }
    this.#offset = Math.max(this.#offset, state.offset);
    if (!state.hasMore) this.confirmedMs = Math.max(this.confirmedMs, sentMs);
  }

  #takeUsedKeys(nowMs: number): readonly string[] {
    if (this.#usedKeys.length === 0 || nowMs - this.#reportedMs < USE_REPORT_MS) return [];
    this.#reportedMs = nowMs;
    this.#usedLength = 0;
    return this.#usedKeys.splice(0);
  }
}

/** Returns another key in the same slot, so that no sync waits for a write of `key`. */
function routingKeyOf(key: string): string {
  const tag = hashTag(key);
  return tag.includes('}') || tag.length > ROUTED_LENGTH_MAX ? key : `{${tag}}:near-sync`;
}

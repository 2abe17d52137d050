/**
 * Registers the ranges watched on this replica with the group's other replicas, so that they record
 * the same changes and a watch can resume there if this node fails. Registrations are resent
 * periodically, so a lost message is harmless.
 */
import {
  BATCH_OPS_MAX,
  type ChangePosition,
  Code,
  Consistency,
  decodeWatchPart,
  OpsEncoder,
  opFor,
  type ReadBatch,
  type ReadResponse,
} from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import { type ChangeFeed, type FeedRange, isBefore } from '../context/change-feed.js';
import type { ReplicaView } from '../context/replica-context.js';
import type { Transport } from '../ports.js';
import { BARRIER } from '../reads/reads.js';

/**
 * How often a watched range is registered again with the other replicas. A restarted replica
 * records all changes for longer than this (unless it is busy), so it learns the range in time.
 */
const KEEP_MS = 5_000;
/** A range that has been neither read nor registered for this long counts as unwatched. */
export const KEPT_MS: number = 2 * KEEP_MS;
/** Deadline for a request to another replica. */
const REMAINING_MS = 500;
/**
 * For this long after a membership change, registrations are resent more often, so that a new
 * replica gets them soon after it starts.
 */
const RECONFIGURING_MS = 2_000;
const RECONFIGURING_KEEP_MS = 200;

export class WatchRegistrations {
  readonly #replica: ReplicaView;
  readonly #transport: Pick<Transport, 'forward'>;
  readonly #registeredAtMs = new WeakMap<ChangeFeed, number>();
  #configuration: string | undefined;
  #reconfiguringUntilMs = Number.NEGATIVE_INFINITY;

  constructor(replica: ReplicaView, transport: Pick<Transport, 'forward'>) {
    this.#replica = replica;
    this.#transport = transport;
  }

  /** Returns true if the group's membership has changed since the last call. */
  noteConfiguration(nowMs: number): boolean {
    const before = this.#configuration;
    this.#configuration = JSON.stringify(this.#replica.raft.status().configuration);
    if (before === undefined || before === this.#configuration) return false;
    this.#reconfiguringUntilMs = nowMs + RECONFIGURING_MS;
    return true;
  }

  /** Resends the registration of each recently read range, unless it was sent within `everyMs`. */
  tick(
    feeds: Iterable<ChangeFeed>,
    nowMs: number,
    everyMs: number = this.#intervalMs(nowMs),
  ): void {
    const byOwner = new Map<string, ChangeFeed[]>();
    for (const feed of feeds) {
      const isRead = feed.readAtMs + KEPT_MS > nowMs;
      if (!isRead || (this.#registeredAtMs.get(feed) ?? -Infinity) + everyMs > nowMs) continue;
      this.#registeredAtMs.set(feed, nowMs);
      const { principal } = feed.owner;
      const all = byOwner.get(principal) ?? [];
      all.push(feed);
      byOwner.set(principal, all);
    }
    const members = this.#others();
    for (const [principal, all] of byOwner) {
      for (const ops of batchesOf(all)) this.#send(members, principal, ops, () => undefined);
    }
  }

  /** Registers a range at its first poll here, so that the leader announces its commits. */
  polled(feed: ChangeFeed, nowMs: number): void {
    if (!this.#registeredAtMs.has(feed)) this.tick([feed], nowMs);
  }

  #intervalMs(nowMs: number): number {
    return nowMs < this.#reconfiguringUntilMs ? RECONFIGURING_KEEP_MS : KEEP_MS;
  }

  #others(): ReplicaId[] {
    const { learners, voters, votersOutgoing } = this.#replica.raft.status().configuration;
    const members = new Set([...voters, ...votersOutgoing, ...learners]);
    return [...members].filter((replicaId) => replicaId !== this.#replica.replicaId);
  }

  /**
   * Asks the other replicas for the range's changes after `after`. Calls `done` with the first
   * response that has no gap, or with undefined if there is none.
   */
  fetch(
    { prefix, ...range }: FeedRange,
    after: ChangePosition,
    principal: string,
    done: (part: Uint8Array | undefined) => void,
  ): void {
    const others = this.#others();
    let awaited = others.length;
    if (awaited === 0) done(undefined);
    const encoder = new OpsEncoder();
    encoder.add(opFor.changes(prefix, { ...range, after }));
    this.#send(others, principal, encoder.finish(undefined), (response) => {
      if (awaited === 0) return;
      const part = partBeyond(response, after);
      awaited = part === undefined ? awaited - 1 : 0;
      if (awaited === 0) done(part);
    });
  }

  /**
   * Registers a new range. Calls `done` once a majority records it, or all voters have responded or
   * failed.
   */
  share(feed: ChangeFeed, nowMs: number, done: () => void): void {
    const isNew = !this.#registeredAtMs.has(feed);
    const { voters } = this.#replica.raft.status().configuration;
    let [missing, awaited] = [Math.floor(voters.length / 2), voters.length - 1];
    if (!isNew || missing === 0) {
      done();
      return;
    }
    this.#registeredAtMs.set(feed, nowMs);
    const onResponse = (response: ReadResponse | undefined): void => {
      if (missing === 0) return;
      awaited -= 1;
      missing = awaited === 0 ? 0 : missing - Number(response !== undefined);
      if (missing === 0) done();
    };
    for (const ops of batchesOf([feed])) this.#send(voters, feed.owner.principal, ops, onResponse);
  }

  #send(
    members: Iterable<ReplicaId>,
    principal: string,
    ops: Uint8Array,
    onResponse: (response: ReadResponse | undefined) => void,
  ): void {
    const { group, replicaId: self } = this.#replica;
    const consistency = Consistency.STALE;
    const batch: ReadBatch = { ...BARRIER, group, consistency, remainingMs: REMAINING_MS, ops };
    const call = { kind: 'read', batch, origin: { principal, address: '' } } as const;
    for (const replicaId of members) {
      if (replicaId === self) continue;
      this.#transport.forward({ group, replicaId }, call, (response) => {
        onResponse(response?.kind === 'read' && response.code === Code.OK ? response : undefined);
      });
    }
  }
}

function partBeyond(
  response: ReadResponse | undefined,
  after: ChangePosition,
): Uint8Array | undefined {
  const result = response?.results[0];
  if (result?.found !== true) return undefined;
  const { gap, positions } = decodeWatchPart(result.value);
  const isBeyond = positions.some((position) => isBefore(after, position));
  return gap === undefined && isBeyond ? result.value : undefined;
}

function batchesOf(feeds: readonly ChangeFeed[]): Uint8Array[] {
  const batches: Uint8Array[] = [];
  const encoder = new OpsEncoder();
  for (const { range } of feeds) {
    const { prefix, ...query } = range;
    const op = opFor.changes(prefix, { ...query, keep: true });
    if (encoder.count < BATCH_OPS_MAX && encoder.add(op)) continue;
    batches.push(encoder.finish(undefined));
    encoder.reset();
    encoder.add(op);
  }
  if (encoder.count > 0) batches.push(encoder.finish(undefined));
  return batches;
}

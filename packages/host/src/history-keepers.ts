/**
 * Tells the other replicas of a group what is watched at this one, so that they remember its
 * changes as well: a watch goes on there when this node is gone (R23). Lost words are said again.
 */
import { BATCH_OPS_MAX, Code, Consistency, OpsEncoder, opFor, type ReadBatch } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import type { ChangeFeed } from './change-feed.js';
import type { Transport } from './ports.js';
import { BARRIER } from './reads.js';
import type { ReplicaView } from './replica-context.js';

/** Between two words about the same range: less than a quiet replica recalls after its start. */
const KEEP_MS = 5_000;
/** A range that nobody has read for so long, or wanted kept, is watched no more. */
export const KEPT_MS: number = 2 * KEEP_MS;
/** Time for the others to take note. */
const REMAINING_MS = 500;

export class HistoryKeepers {
  readonly #replica: ReplicaView;
  readonly #transport: Pick<Transport, 'forward'>;
  readonly #toldAtMs = new WeakMap<ChangeFeed, number>();

  constructor(replica: ReplicaView, transport: Pick<Transport, 'forward'>) {
    this.#replica = replica;
    this.#transport = transport;
  }

  /** Says again what was read here of late, unless it has within `everyMs`. */
  tick(feeds: Iterable<ChangeFeed>, nowMs: number, everyMs: number = KEEP_MS): void {
    const byOwner = new Map<string, ChangeFeed[]>();
    for (const feed of feeds) {
      const isRead = feed.readAtMs + KEPT_MS > nowMs;
      if (!isRead || (this.#toldAtMs.get(feed) ?? -Infinity) + everyMs > nowMs) continue;
      this.#toldAtMs.set(feed, nowMs);
      const { principal } = feed.owner;
      const all = byOwner.get(principal) ?? [];
      all.push(feed);
      byOwner.set(principal, all);
    }
    const { learners, voters, votersOutgoing } = this.#replica.raft.status().configuration;
    const members = new Set([...voters, ...votersOutgoing, ...learners]);
    for (const [principal, all] of byOwner) {
      for (const ops of batchesOf(all)) this.#tell(members, principal, ops, () => undefined);
    }
  }

  /** Calls back once a majority remembers the range, or no further voter will say so. */
  share(feed: ChangeFeed, nowMs: number, done: () => void): void {
    const isNew = !this.#toldAtMs.has(feed);
    const { voters } = this.#replica.raft.status().configuration;
    let [missing, awaited] = [Math.floor(voters.length / 2), voters.length - 1];
    if (!isNew || missing === 0) {
      done();
      return;
    }
    this.#toldAtMs.set(feed, nowMs);
    const answered = (isKnown: boolean): void => {
      if (missing === 0) return;
      awaited -= 1;
      missing = awaited === 0 ? 0 : missing - Number(isKnown);
      if (missing === 0) done();
    };
    for (const ops of batchesOf([feed])) this.#tell(voters, feed.owner.principal, ops, answered);
  }

  #tell(
    members: Iterable<ReplicaId>,
    principal: string,
    ops: Uint8Array,
    answered: (isKnown: boolean) => void,
  ): void {
    const { group, replicaId: self } = this.#replica;
    const consistency = Consistency.STALE;
    const batch: ReadBatch = { ...BARRIER, group, consistency, remainingMs: REMAINING_MS, ops };
    const call = { kind: 'read', batch, origin: { principal, address: '' } } as const;
    for (const replicaId of members) {
      if (replicaId === self) continue;
      this.#transport.forward({ group, replicaId }, call, (answer) => {
        answered(answer?.kind === 'read' && answer.code === Code.OK);
      });
    }
  }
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

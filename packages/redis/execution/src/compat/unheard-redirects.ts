/**
 * Tells a leader which redirects an SDK 0.4.0 had not received when it built a batch.
 *
 * After a change of leader or connection, the session table shows whether a client has
 * unacknowledged redirects, but not their slots. If it has, the leader sends back all batches that
 * were in flight. Known limit: if a batch's first transmission never reaches the leader, its retry
 * on the same connection looks like a new batch.
 */

import type { QueuedWrite } from '@cashe/host/executor';
import type { CommandReplica } from '../command-replica.js';

type Leader = Pick<CommandReplica, 'store' | 'term'>;
type Write = Pick<QueuedWrite, 'batch' | 'origin'>;

export interface Redirect {
  readonly to: number;
  /** The client orders a command or transaction with all calls on its slots, whatever their key. */
  readonly isWholeSlot: boolean;
  /**
   * Set if the op is redirected only if its key migrates first: the slot of the key's group, or -1.
   * Later ops with the same value would be redirected with it.
   */
  readonly groupSlot?: number | undefined;
}

/** The redirects of one batch, by hash slot. */
export type Redirects = Map<number, Redirect>;

/** Keeps the redirect that affects more of the slot's later ops. */
export function addRedirect(redirects: Redirects, slot: number, added: Redirect): void {
  const known = redirects.get(slot);
  if (!known?.isWholeSlot || known.groupSlot !== undefined) redirects.set(slot, added);
}

interface SeenBatch {
  /** That of the first transmission. A retry has the same ops, but acknowledges more. */
  readonly firstOutstanding: number;
  readonly redirects: Redirects;
}

/** A session's batches in this term. */
interface Pipeline {
  readonly batches: Map<number, SeenBatch>;
  /** The client's end of the connection that brought the latest batch. */
  address: string;
  nextSequence: number;
  /** The latest batch that followed redirects whose slots this leader does not know, or 0. */
  resumedAt: number;
}

/** Beyond this many pipelines, batches and redirects, the leader starts over as a new one does. */
const ITEMS_MAX = 262_144;

export class UnheardRedirects {
  readonly #leader: Leader;
  readonly #pipelines = new Map<string, Pipeline>();
  #items = 0;
  #term = 0;

  constructor(leader: Leader) {
    this.#leader = leader;
  }

  /**
   * Returns undefined if any slot may have been redirected. The leader must have applied the
   * entries of earlier terms.
   */
  before(write: Write): Redirects[] | undefined {
    const { store, term } = this.#leader;
    if (term !== this.#term || this.#items > ITEMS_MAX) {
      this.#pipelines.clear();
      this.#items = 0;
      this.#term = term;
    }
    const { sequence, session } = write.batch;
    const pipeline = this.#pipelineOf(write);
    // A batch on another connection may be the retry of one that was lost.
    const isResumed = sequence > pipeline.nextSequence || write.origin.address !== pipeline.address;
    pipeline.address = write.origin.address;
    if (isResumed && store.hasRedirects(session)) {
      pipeline.resumedAt = Math.max(pipeline.resumedAt, sequence);
    }
    const { firstOutstanding } = pipeline.batches.get(sequence) ?? write.batch;
    if (firstOutstanding <= pipeline.resumedAt) return undefined;
    return [...pipeline.batches]
      .filter(
        ([at, { redirects }]) => at >= firstOutstanding && at < sequence && redirects.size > 0,
      )
      .map(([, { redirects }]) => redirects);
  }

  record(write: Write, redirects: Redirects): void {
    const pipeline = this.#pipelineOf(write);
    const { batches } = pipeline;
    const { firstOutstanding, sequence } = write.batch;
    pipeline.nextSequence = Math.max(pipeline.nextSequence, sequence + 1);
    const seen = batches.get(sequence);
    if (seen === undefined) batches.set(sequence, { firstOutstanding, redirects });
    else this.#items -= seen.redirects.size + 1;
    // Any transmission may be the one that executes.
    if (seen) for (const [slot, one] of redirects) addRedirect(seen.redirects, slot, one);
    this.#items += (seen?.redirects ?? redirects).size + 1;
    const needed = batches.get(firstOutstanding)?.firstOutstanding ?? firstOutstanding;
    const windows = 2 * this.#leader.store.settings().sessionWindow;
    for (const [at, batch] of batches) {
      if (at >= needed && batches.size <= windows) break;
      batches.delete(at);
      this.#items -= batch.redirects.size + 1;
    }
  }

  #pipelineOf({ batch, origin }: Write): Pipeline {
    const name = `${batch.session} ${origin.principal}`;
    const known = this.#pipelines.get(name);
    if (known !== undefined) return known;
    const pipeline = { batches: new Map(), address: origin.address, nextSequence: 1, resumedAt: 0 };
    this.#pipelines.set(name, pipeline);
    this.#items += 1;
    return pipeline;
  }
}

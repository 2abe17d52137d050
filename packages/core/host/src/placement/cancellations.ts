/**
 * Cancels a split or merge on the meta group's leader, and records each further stage once the
 * shards report it. slot-migration.ts returns the slots. See docs/internals/sharding.md#merges.
 *
 * 1. Cancel: the index of its entry becomes a new id. From here on, the split can only be undone.
 * 2. Stop: each shard's leader aborts or completes the attempt in progress, and logs that id.
 *    A node whose meta group lags can then move nothing.
 * 3. Return: once the source shard has stopped, the reverse moves are recorded with its revision.
 *    Watches order changes by that revision, so no slot may leave the source shard later.
 * 4. End: every shard has reported the id and its former slots.
 *
 * After a cancelled first split, the meta group owns all slots again.
 */
import { Code, type ControlOp } from '@cashe/codec';
import { isReturning, mergeTarget, type Split, shardsOf } from '@cashe/store';
import { rejection } from '../control/rejection.js';
import { runControl } from '../control/run-control.js';
import type { AdminResponse, GroupState, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import { isMoving } from './group-heartbeats.js';
import { shardsMin } from './shard-choice.js';

type Report = Pick<GroupState, 'isMovingSlots' | 'reshard' | 'revision' | 'slots'>;

interface CancellationParts {
  readonly log: Logger;
  readonly reported: (group: number) => Report | undefined;
}

export class Cancellations {
  readonly #parts: CancellationParts;
  readonly #meta: Replica;
  #isProposing = false;

  /** `meta` is this node's replica of the meta group. */
  constructor(parts: CancellationParts, meta: Replica) {
    this.#parts = parts;
    this.#meta = meta;
  }

  /** Responds once the cancellation is recorded. The slots then return in the background. */
  start(deadlineMs: number, done: (response: AdminResponse) => void): void {
    const { store } = this.#meta;
    const groups = store.groups();
    if (groups.split === undefined) {
      done(rejection(Code.NOT_FOUND, 'no split or merge is running'));
      return;
    }
    const { group } = groups.split;
    const shards = shardsOf(groups).length;
    // The cluster must not start the same change again by itself.
    const staying = store.nodes().filter(({ leaving }) => !leaving).length;
    const choice =
      mergeTarget(groups) === undefined
        ? { shardsMin: Math.min(shardsMin(store), shards), nodesMax: staying }
        : { shardsMin: shards, nodesMax: groups.choice?.nodesMax ?? 0 };
    const control = { kind: 'cancelSplit', group, choice } as const;
    runControl(this.#meta, control, deadlineMs, done, () => {
      this.#parts.log.info('a split or merge is being cancelled', { group });
      done({ kind: 'admin', result: 'cancelling', group });
    });
  }

  step(): void {
    const { split } = this.#meta.store.groups();
    if (split?.cancelId === undefined || this.#isProposing || !this.#meta.isSettled) return;
    const control = this.#next(split, split.cancelId);
    if (control === undefined) return;
    this.#isProposing = this.#meta.proposeControl(control, Infinity, ({ code }) => {
      this.#isProposing = false;
      if (code !== Code.OK || control.kind !== 'endSplit') return;
      this.#parts.log.info('a split or merge was cancelled', { group: split.group });
    });
  }

  /**
   * Returns the cancellation's next step. Outdated reports are safe to use, because once a shard
   * has stopped, its slots only move back.
   */
  #next(split: Split, cancelId: number): ControlOp | undefined {
    const stopped = (group: number): Report | undefined => {
      const report = group === 0 ? this.#ownReport() : this.#parts.reported(group);
      return report?.reshard === cancelId ? report : undefined;
    };
    if (!isReturning(split)) {
      const source = stopped(split.group);
      return source && { kind: 'returnSlots', cancelId, revision: source.revision };
    }
    const { slots } = this.#meta.store.groups();
    const isOver = [split, ...split.parts].every(({ group }) => {
      const report = stopped(group);
      const had = slots.filter((owner) => owner === group).length;
      return report?.slots === had && !report.isMovingSlots;
    });
    return isOver ? { kind: 'endSplit', group: split.group, cancelId } : undefined;
  }

  #ownReport(): Report {
    const { revision, slots } = this.#meta.store;
    const reshard = slots.state.reshard?.id ?? 0;
    return { isMovingSlots: isMoving(slots.state), reshard, revision, slots: slots.count };
  }
}

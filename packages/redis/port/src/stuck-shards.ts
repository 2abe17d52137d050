/**
 * A unit's deadline normally starts when it is sent, so that no backlog is too long. But behind a
 * request that times out, the unit's error would then come after its client has resent it. So the
 * time behind such a request counts, if the unit needs a shard that is stuck too.
 *
 * A unit that needs several shards is charged too. Units that have used half of their time are
 * rejected unsent, as is the rest of a long pipeline while the shard is down. A shard's next reply
 * cancels the charge.
 */
import { isSpread, shardOf } from './next-request.js';
import type { PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import { deadlineFor } from './request-sender.js';

export class StuckShards {
  readonly #owner: PipelineOwner;
  /** The shards of the waiting units whose deadlines have started. */
  readonly #shards = new Set<number>();
  /** When the last request that timed out was sent. Unset once no shard is down. */
  #sinceMs: number | undefined;

  constructor(owner: PipelineOwner) {
    this.#owner = owner;
  }

  get isDown(): boolean {
    return this.#sinceMs !== undefined;
  }

  /**
   * Starts the deadlines of the units that wait for the shards of `failed`, or one that is down.
   * Returns those that have used half of their time: their outcome would probably be unknown.
   */
  timedOut(
    failed: readonly PendingUnit[],
    sinceMs: number,
    units: readonly PendingUnit[],
  ): Set<PendingUnit> {
    const owner = this.#owner;
    const { calls } = owner.port.dispatcher;
    const stuck = new Set(failed.map((unit) => shardOf(unit, owner)));
    for (const { group, nodeId } of calls.leaders()) {
      if (!nodeId || !calls.seemsAvailable(group)) stuck.add(group);
    }
    const late = new Set<PendingUnit>();
    this.#sinceMs = stuck.size > 0 ? sinceMs : undefined;
    if (stuck.size === 0) return late;
    const nowMs = calls.deadlineClockMs();
    for (const unit of units.filter(isWaiting)) {
      const shard = shardOf(unit, owner);
      if (shard >= 0 && !stuck.has(shard) && !isSpread(unit, owner)) continue;
      this.#shards.add(shard);
      unit.deadline ??= deadlineFor(unit, owner.port, Math.max(unit.arrivedMs, sinceMs));
      if (nowMs >= (unit.deadline.startedMs + unit.deadline.endMs) / 2) late.add(unit);
    }
    return late;
  }

  /** Does the same for the rest of a long pipeline, which is parsed only after the timeout. */
  stillDown(units: readonly PendingUnit[]): Set<PendingUnit> | undefined {
    return this.#sinceMs === undefined ? undefined : this.timedOut([], this.#sinceMs, units);
  }

  /** The shard of `served` works again, so the units that wait for it get their whole time. */
  recovered(served: PendingUnit, units: readonly PendingUnit[]): void {
    const shard = shardOf(served, this.#owner);
    if (!this.#shards.delete(shard)) return;
    for (const unit of units) if (shardOf(unit, this.#owner) === shard) unit.deadline = undefined;
  }
}

function isWaiting(unit: PendingUnit): boolean {
  return !unit.isSent && unit.reply === undefined;
}

/** Chooses which of a connection's waiting units travel together. */
import { spansShards } from '@cashe/client/commands';
import { BATCH_BYTES_TARGET } from '@cashe/codec';
import type { PendingUnit } from './pending-unit.js';
import type { PortState } from './port-state.js';

/** Returns the oldest units that can share a request, and at least one. */
export function nextRequest(
  units: readonly PendingUnit[],
  countMax: number,
  database: number,
  port: PortState,
): PendingUnit[] {
  const first = units[0]!;
  if (!mayShare(first, database, port) || units.length === 1) return [first];
  const onlyReads = first.wasSkipped && first.isReadOnly;
  const shard = shardOf(first, database, port);
  const bytesMax = Math.min(port.requestBytesMax, BATCH_BYTES_TARGET);
  let bytes = first.bytes;
  let count = 1;
  for (; count < units.length && count < countMax; count++) {
    const unit = units[count]!;
    bytes += unit.bytes;
    if (bytes > bytesMax || (onlyReads && !unit.isReadOnly)) break;
    if (!mayShare(unit, database, port) || shardOf(unit, database, port) !== shard) break;
  }
  return units.slice(0, count);
}

/** Also marks a unit that spans shards. */
function mayShare(unit: PendingUnit, database: number, { shards }: PortState): boolean {
  if (unit.mayFanOut && spansShards(unit, shards.routing(database))) unit.needsDriver = true;
  return !unit.needsDriver;
}

function shardOf({ key }: PendingUnit, database: number, { isSharded, shards }: PortState): number {
  return isSharded ? shards.shardOf(shards.slotOf(key, database)) : 0;
}

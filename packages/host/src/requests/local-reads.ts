/**
 * Reads that this node's own frontends pass as objects. They are served by the local replica of
 * their shard, or declined. See docs/internals/reads.md#linearizable-reads.
 */

import {
  Code,
  DecodedOp,
  type KeyGroups,
  type Op,
  opRule,
  type ReadResponse,
  type ReadResult,
  validateKey,
} from '@cashe/codec';
import { CommandRead, type LocalCommands } from '../reads/command-read.js';
import { BARRIER } from '../reads/reads.js';
import type { Replica } from '../replica/replica.js';
import type { LocalRead } from './calls.js';

/** Submits the read to the local replica of its shard. Returns false if that cannot serve it. */
export function submitLocalRead(replicas: ReadonlyMap<number, Replica>, read: LocalRead): boolean {
  const meta = replicas.get(0);
  if (meta === undefined) return false;
  const { count, slots } = meta.store.groups();
  const { groups } = meta.store.slots.keys;
  if (read.kind === 'commands') {
    const replica = count === 1 ? meta : replicas.get(slots[slotOf(read, groups)]!);
    return replica?.read(new CommandRead(read)) === true;
  }
  const group = groupOfOps(read.ops, slots, groups);
  const replica = group === undefined ? undefined : replicas.get(group);
  if (replica === undefined || read.ops.length > replica.limits.batchOpsMax) return false;
  const { origin, deadlineMs, traceparent } = read;
  const ops = read.ops.map(DecodedOp.of);
  const batch = traceparent === undefined ? BARRIER : { ...BARRIER, traceparent };
  const done = replica.observed(ops, (response: ReadResponse) => read.done(finalResults(response)));
  return replica.read({ batch, origin, ops, rejections: [], deadlineMs, done });
}

function slotOf({ key, request }: LocalCommands, groups: KeyGroups): number {
  return key === undefined ? 0 : groups.slotOf(key, request.database);
}

/**
 * The group of all the ops' keys. Undefined unless all ops are valid reads of single keys in it.
 */
function groupOfOps(
  ops: readonly Op[],
  slots: ArrayLike<number>,
  groups: KeyGroups,
): number | undefined {
  let group: number | undefined;
  for (const { kind, key } of ops) {
    const { does, isRange } = opRule(kind);
    if (does !== 'read' || isRange || validateKey(key) !== undefined) return undefined;
    const owner = slots[groups.slotOfText(key)];
    if (group !== undefined && owner !== group) return undefined;
    group = owner;
  }
  return group;
}

/** The response's results, or undefined if any op must be sent again. */
function finalResults({ code, results }: ReadResponse): readonly ReadResult[] | undefined {
  const isFinal = (result: ReadResult): boolean =>
    result.code !== Code.RETRY && result.code !== Code.BUSY && result.code !== Code.WRONG_GROUP;
  return code === Code.OK && results.every(isFinal) ? results : undefined;
}

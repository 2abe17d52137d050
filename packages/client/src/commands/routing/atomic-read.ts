/**
 * Reads several shards without seeing half of a transaction, and without holding any of them. See
 * docs/internals/transactions.md#reads-of-several-shards.
 */
import {
  type CommandUnit,
  errorReply,
  errorTextOf,
  type ReadStamp,
  type Reply,
  STAMP_COMMAND,
} from '@cashe/codec';
import { ABORTED, itemsOf, keysIn, type Shards } from './shards.js';

interface Stamp extends ReadStamp {
  readonly shard: number;
}

/**
 * Repeats `read`, which must send single commands, until its parts fit together. Returns undefined
 * if transactions have changed its keys during each of the passes.
 */
export async function readAtomically(
  shards: Shards,
  passesMax: number,
  read: (shards: Shards) => Promise<Reply>,
): Promise<Reply | undefined> {
  const { revisions } = shards;
  const owners = new Map<number, number>();
  const shardOf = (slot: number): number => owners.get(slot) ?? shards.shardOf(slot);
  for (let pass = 0; pass < passesMax; pass++) {
    const known = new Map(revisions);
    const stamps = new Map<CommandUnit, Stamp>();
    const run: Shards['run'] = (unit, slot) => runStamped(unit, slot, shards, stamps);
    const reply = await read({ ...shards, shardOf, run });
    for (const { revision, shard } of stamps.values()) {
      revisions.set(shard, Math.max(revision, revisions.get(shard) ?? 0));
    }
    if (errorTextOf(reply) !== undefined || fitTogether([...stamps.values()], known)) return reply;
    for (const [unit, { shard }] of stamps) {
      for (const key of keysIn(unit, shards)) owners.set(shards.slotOf(key), shard);
    }
  }
  return undefined;
}

async function runStamped(
  unit: CommandUnit,
  slot: number,
  shards: Shards,
  stamps: Map<CommandUnit, Stamp>,
): Promise<Reply> {
  const commands = [[STAMP_COMMAND], ...unit.commands];
  const replies = await shards.run({ commands, isTransaction: true, watches: [] }, slot);
  const error = errorTextOf(replies)?.replace(ABORTED, '');
  // While a member has a release without stamps, no transaction spans shards.
  if (error?.startsWith(`ERR unknown command '${STAMP_COMMAND}'`)) return shards.run(unit, slot);
  if (error !== undefined) return errorReply(error);
  const [stamp = null, reply = null] = itemsOf(replies);
  const [shard = 0, revision = 0, changedAt = 0] = itemsOf(stamp).map(Number);
  stamps.set(unit, { shard, revision, changedAt, span: String(itemsOf(stamp)[3]) });
  return reply;
}

/** `known` has a revision that each shard had reached before any part was sent. */
function fitTogether(stamps: readonly Stamp[], known: ReadonlyMap<number, number>): boolean {
  const revisions = new Map(stamps.map(({ shard, revision }) => [shard, revision]));
  // A transaction within one shard may have come between two parts that it served.
  if (stamps.some(({ shard, revision }) => revisions.get(shard) !== revision)) return false;
  if (revisions.size < 2) return true;
  if (stamps.every(({ span }) => span !== '' && span === stamps[0]!.span)) return true;
  return stamps.every(({ shard, changedAt }) => changedAt <= (known.get(shard) ?? 0));
}

/**
 * The driver decides on which shards a unit (a command or transaction) runs. The SDK, Execute and
 * the Redis port all use it, each with its own `Shards`.
 */
import { type CommandUnit, errorReply, type Reply } from '@cashe/codec';
import { isAtomicWrite, runManyKeys, runTransaction } from './across-shards.js';
import { runOnAllShards } from './all-shards.js';
import { isCrossSlot, keysIn, type Routing, type Shards } from './shards.js';

const GLOBAL_IN_TRANSACTION =
  'CROSSSLOT A command that covers all shards cannot run in a transaction of a sharded cluster';

/** Runs any unit. Its first part is sent synchronously, so that units keep their order. */
export async function runUnit(unit: CommandUnit, shards: Shards): Promise<Reply> {
  if (!spansShards(unit, shards)) {
    const reply = await shards.run(unit, firstSlotOf(unit, shards));
    if (!isCrossSlot(reply) || !mayRunAcross(unit, shards)) return reply;
    shards.owners.learn(reply);
  }
  return runAcrossShards(unit, shards);
}

/** Whether the unit needs `runAcrossShards`, as far as the caller's slot map shows. */
export function spansShards(unit: CommandUnit, routing: Routing): boolean {
  if (unit.isTransaction && !routing.isSharded) return false;
  if (isGlobal(unit, routing)) return true;
  if (!routing.isSharded || !mayRunAcross(unit, routing)) return false;
  const keys = keysIn(unit, routing);
  if (keys.length < 2) return false;
  const first = routing.owners.shardOf(routing.slotOf(keys[0]!));
  return keys.some((key) => routing.owners.shardOf(routing.slotOf(key)) !== first);
}

/**
 * Whether `runAcrossShards` can run a unit that got CROSSSLOT. That reply may come from a split
 * that the caller does not know yet.
 */
export function mayRunAcross(
  { commands, isTransaction }: CommandUnit,
  routing: Pick<Routing, 'traitsOf'>,
): boolean {
  return isTransaction || routing.traitsOf(commands[0]!).fansOut || isAtomicWrite(commands[0]!);
}

async function runAcrossShards(unit: CommandUnit, shards: Shards): Promise<Reply> {
  const { commands, isTransaction } = unit;
  if (!isGlobal(unit, shards)) return (isTransaction ? runTransaction : runManyKeys)(unit, shards);
  if (isTransaction) return errorReply(GLOBAL_IN_TRANSACTION);
  const args = commands[0]!;
  return runOnAllShards(args, shards.traitsOf(args).isWrite(args), shards);
}

function isGlobal({ commands }: CommandUnit, routing: Routing): boolean {
  return commands.some((args) => routing.traitsOf(args).isGlobal);
}

function firstSlotOf(unit: CommandUnit, routing: Routing): number {
  const [key] = keysIn(unit, routing);
  return key === undefined ? 0 : routing.slotOf(key);
}

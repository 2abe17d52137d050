/**
 * The driver decides on which shards a unit (a command or transaction) runs. The SDK, Execute and
 * the Redis port all use it, each with its own `Shards`.
 */
import { type CommandUnit, errorReply, type Reply } from '@cashe/codec';
import { runOnAllShards } from './all-shards.js';
import { isCrossSlot, type Routing, type Shards } from './shards.js';
import { runPerShard } from './split-keys.js';

const GLOBAL_IN_TRANSACTION =
  'CROSSSLOT A command that covers all shards cannot run in a transaction of a sharded cluster';

/** Runs any unit. Its first part is sent synchronously, so that units keep their order. */
export async function runUnit(unit: CommandUnit, shards: Shards): Promise<Reply> {
  if (!spansShards(unit, shards)) {
    const reply = await shards.run(unit, firstSlotOf(unit, shards));
    if (!isCrossSlot(reply) || !mayRunAcross(unit, shards)) return reply;
  }
  return runAcrossShards(unit, shards);
}

/** Whether the unit needs `runAcrossShards`, as far as the caller's slot map shows. */
export function spansShards({ commands, isTransaction }: CommandUnit, routing: Routing): boolean {
  if (isTransaction) {
    return routing.isSharded && commands.some((args) => routing.traitsOf(args).isGlobal);
  }
  const args = commands[0]!;
  const { fansOut, isGlobal, keysOf } = routing.traitsOf(args);
  return isGlobal || (fansOut && routing.isSharded && keysOf(args).length > 1);
}

/**
 * Whether `runAcrossShards` can run a unit that got CROSSSLOT. That reply may come from a split
 * that the caller does not know yet.
 */
export function mayRunAcross({ commands, isTransaction }: CommandUnit, routing: Routing): boolean {
  return !isTransaction && routing.traitsOf(commands[0]!).fansOut;
}

export async function runAcrossShards(unit: CommandUnit, shards: Shards): Promise<Reply> {
  if (unit.isTransaction) return errorReply(GLOBAL_IN_TRANSACTION);
  const args = unit.commands[0]!;
  const { isGlobal, isWrite } = shards.traitsOf(args);
  return (isGlobal ? runOnAllShards : runPerShard)(args, isWrite(args), shards);
}

function firstSlotOf({ commands }: CommandUnit, routing: Routing): number {
  for (const args of commands) {
    const key = routing.traitsOf(args).keysOf(args)[0];
    if (key !== undefined) return routing.slotOf(key);
  }
  return 0;
}

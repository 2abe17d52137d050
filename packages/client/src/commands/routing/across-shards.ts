/**
 * Runs a transaction or a command whose keys are in several shards. See
 * docs/internals/transactions.md.
 */
import { type CommandArgs, type CommandUnit, type Reply, unitOf } from '@cashe/codec';
import { CasheError, isRejected } from '../../core/error.js';
import { readAtomically } from './atomic-read.js';
import { CrossingReply, isCrossing } from './crossing.js';
import { keysIn, type Shards } from './shards.js';
import { runPerShard } from './split-keys.js';

const NO_COORDINATOR =
  "CROSSSLOT Keys in request don't hash to the same slot: upgrade all nodes first";

/** Whether a command that writes keys of several shards does so atomically. */
export function isAtomicWrite([name = '']: CommandArgs): boolean {
  return /^mset(nx)?$/i.test(name);
}

/** The meta group of an older release rejects the op, because it does not own its routing key. */
export function lacksCoordinator(error: unknown): boolean {
  return isRejected(error, 'INVALID_ARGUMENT');
}

export async function runTransaction(unit: CommandUnit, shards: Shards): Promise<Reply> {
  const { commands, watches } = unit;
  const isRead = (args: CommandArgs): boolean =>
    !shards.traitsOf(args).isWrite(args) &&
    !shards.traitsOf(args).isGlobal &&
    !/^select$/i.test(args[0]!);
  if (watches.length > 0 || !commands.every(isRead)) return coordinate(unit, shards);
  return coordinateRead(unit, shards, (stamped) =>
    Promise.all(commands.map((args) => readCommand(args, stamped))),
  );
}

export async function runManyKeys(unit: CommandUnit, shards: Shards): Promise<Reply> {
  const args = unit.commands[0]!;
  const { fansOut, isWrite } = shards.traitsOf(args);
  if (isAtomicWrite(args)) return fansOut ? runMset(unit, shards) : coordinate(unit, shards);
  if (isWrite(args) || /^watch$/i.test(args[0]!)) return runPerShard(args, isWrite(args), shards);
  const read = (stamped: Shards): Promise<Reply> => readCommand(args, stamped);
  const reply = await readAtomically(shards, read, { mayCoordinate: true });
  if (reply !== undefined) return reply;
  const coordinated = await coordinateRead(unit, shards, read);
  return isCrossing(coordinated) ? read(shards) : coordinated;
}

/** MSET stays atomic per shard until all members are upgraded, or if it exceeds one request. */
async function runMset(unit: CommandUnit, shards: Shards): Promise<Reply> {
  try {
    const reply = await coordinate(unit, shards);
    if (!isCrossing(reply)) return reply;
  } catch (error) {
    if (!isRejected(error, 'TOO_LARGE')) throw error;
  }
  return runPerShard(unit.commands[0]!, true, shards);
}

/** Waits until the shards have applied a transaction that has its reply, by reading its keys. */
export async function awaitApplied(unit: CommandUnit, shards: Shards): Promise<void> {
  const keys = keysIn(unit, shards);
  if (keys.length > 0) await runPerShard(['exists', ...keys], false, shards).catch(() => undefined);
}

export async function coordinate(unit: CommandUnit, shards: Shards): Promise<Reply> {
  try {
    return await shards.coordinate(unit);
  } catch (error) {
    if (lacksCoordinator(error)) return new CrossingReply(NO_COORDINATOR);
    throw error;
  }
}

/** The coordinator needs a session, which release 0.5.0 opens only for a client that may write. */
async function coordinateRead(
  unit: CommandUnit,
  shards: Shards,
  read: (shards: Shards) => Promise<Reply>,
): Promise<Reply> {
  try {
    return await coordinate(unit, shards);
  } catch (error) {
    if (!isRejected(error, 'PERMISSION_DENIED')) throw error;
  }
  const reply = await readAtomically(shards, read, { mayCoordinate: false });
  if (reply !== undefined) return reply;
  const message = 'transactions kept changing the keys during the read; try again';
  throw new CasheError('UNAVAILABLE', message, { outcome: 'notCommitted' });
}

function readCommand(args: CommandArgs, shards: Shards): Promise<Reply> {
  const { fansOut, keysOf } = shards.traitsOf(args);
  if (fansOut) return runPerShard(args, false, shards);
  const [key] = keysOf(args);
  return shards.run(unitOf(args), key === undefined ? 0 : shards.slotOf(key));
}

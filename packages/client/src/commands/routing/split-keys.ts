/** Runs MGET, MSET, DEL, UNLINK, EXISTS and TOUCH once per shard, and merges the replies. */
import {
  type Bytes,
  type CommandArgs,
  errorTextOf,
  isArrayReply,
  type Reply,
  unitOf,
} from '@cashe/codec';
import {
  isCrossSlot,
  isUnknownOutcome,
  itemsOf,
  partlyApplied,
  partlyAppliedReply,
  type Shards,
} from './shards.js';

/** A key, with its value in MSET. */
interface Item {
  readonly position: number;
  readonly slot: number;
  readonly args: readonly Bytes[];
}

interface Part {
  readonly items: readonly Item[];
  readonly reply: Reply;
}

/**
 * Sends each shard the command with the keys that it owns. The command is atomic on each shard, but
 * not across shards. If one shard returns an error reply, that error is returned, although the
 * other shards have run their parts.
 */
export async function runPerShard(
  args: CommandArgs,
  isWrite: boolean,
  shards: Shards,
): Promise<Reply> {
  const name = args[0]!;
  const step = name.toLowerCase() === 'mset' ? 2 : 1;
  // The argument count is invalid. Let a shard produce the usual error reply.
  if (args.length < 2 || (args.length - 1) % step !== 0) {
    return shards.run(unitOf(args.slice(0, 2)), shards.slotOf(args[1] ?? ''));
  }
  const byShard = new Map<number, Item[]>();
  for (let at = 1; at < args.length; at += step) {
    const slot = shards.slotOf(args[at]!);
    const shard = shards.shardOf(slot);
    if (!byShard.has(shard)) byShard.set(shard, []);
    byShard.get(shard)!.push({ position: (at - 1) / step, slot, args: args.slice(at, at + step) });
  }

  const parts: Part[] = [];
  const failures: unknown[] = [];
  const run = async (items: readonly Item[]): Promise<void> => {
    let reply: Reply;
    try {
      reply = await shards.run(
        unitOf([name, ...items.flatMap((item) => item.args)]),
        items[0]!.slot,
      );
    } catch (error) {
      failures.push(error);
      return;
    }
    const halves = isCrossSlot(reply) ? halvesOf(items) : undefined;
    if (halves === undefined) parts.push({ items, reply });
    else await Promise.all(halves.map(run));
  };
  await Promise.all([...byShard.values()].map(run));

  if (failures.length === 0) return merged(parts, isWrite);
  if (!isWrite) throw failures[0];
  if (parts.length > 0) throw partlyApplied(failures[0]);
  throw failures.find(isUnknownOutcome) ?? failures[0];
}

/**
 * Splits keys into two halves by slot, after a CROSSSLOT reply showed that the slot map was
 * outdated and they belong to different shards. Shards own ranges of slots, so bisection finds the
 * boundaries quickly. Returns undefined for a single key.
 */
function halvesOf(items: readonly Item[]): readonly (readonly Item[])[] | undefined {
  const slots = [...new Set(items.map(({ slot }) => slot))].sort((a, b) => a - b);
  if (slots.length < 2) return halvesByKey(items);
  const middle = slots[slots.length >> 1]!;
  return [items.filter(({ slot }) => slot < middle), items.filter(({ slot }) => slot >= middle)];
}

/** A key group that the caller does not know can separate keys with the same hash. */
function halvesByKey(items: readonly Item[]): readonly (readonly Item[])[] | undefined {
  const keys = [...new Set(items.map(({ args }) => args[0]))];
  if (keys.length < 2) return undefined;
  const lower = new Set(keys.slice(0, keys.length >> 1));
  return [true, false].map((side) => items.filter(({ args }) => lower.has(args[0]) === side));
}

function merged(parts: readonly Part[], isWrite: boolean): Reply {
  const isFailed = ({ reply }: Part): boolean => errorTextOf(reply) !== undefined;
  const failed = parts.find(isFailed);
  if (failed !== undefined) {
    return isWrite && !parts.every(isFailed) ? partlyAppliedReply(failed.reply) : failed.reply;
  }
  const first = parts[0]!.reply;
  if (typeof first === 'number') return parts.reduce((sum, { reply }) => sum + Number(reply), 0);
  if (!isArrayReply(first)) return first;
  const values = new Array<Reply>(parts.reduce((sum, { items }) => sum + items.length, 0));
  for (const { items, reply } of parts) {
    for (const [at, { position }] of items.entries()) values[position] = itemsOf(reply)[at] ?? null;
  }
  return values;
}

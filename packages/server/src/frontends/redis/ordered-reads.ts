/**
 * Runs a pipeline's reads on all their shards at once, and keeps the replies that running them one
 * by one could have given. See docs/internals/transactions.md#pipelines.
 */
import type { Routing } from '@cashe/client/commands';
import { type Bytes, type CommandUnit, decodeReply, unitOf } from '@cashe/codec';
import { listedKeys, versionsCommand } from '@cashe/commands';

/** Evaluates the units against one state of the key's shard, and returns their first replies. */
type Query = (units: readonly CommandUnit[], key: Bytes) => Promise<readonly Bytes[]>;

interface Part {
  readonly units: CommandUnit[];
  readonly keys: Bytes[];
  replies: readonly Bytes[];
  versions: readonly Bytes[];
  /** The number of keys before the first that has changed since the replies. */
  unchangedCount: number;
}

/** The reads start over while they show that slots have migrated. */
const ATTEMPTS_MAX = 4;

/** Returns the replies of the first units. Each must list all its keys, and have one shard. */
export async function readInOrder(
  units: readonly CommandUnit[],
  { owners, slotOf }: Pick<Routing, 'owners' | 'slotOf'>,
  query: Query,
): Promise<Bytes[]> {
  const learning: Query = async (part, key) => {
    const replies = await query(part, key);
    if (replies[0]?.startsWith('-')) owners.learn(decodeReply(replies[0]));
    return replies;
  };
  for (let attempt = 1; ; attempt++) {
    const { changeCount } = owners;
    const replies = await readOnce(units, (key) => owners.shardOf(slotOf(key)), learning);
    const isFinal = replies.length === units.length || owners.changeCount === changeCount;
    if (isFinal || attempt === ATTEMPTS_MAX) return replies;
  }
}

async function readOnce(
  units: readonly CommandUnit[],
  shardOf: (key: Bytes) => number,
  query: Query,
): Promise<Bytes[]> {
  const byShard = new Map<number, Part>();
  const places = units.map((unit) => {
    const keys = listedKeys(unit.commands[0]!);
    const shard = shardOf(keys[0]!);
    const part: Part = byShard.get(shard) ?? {
      units: [],
      keys: [],
      replies: [],
      versions: [],
      unchangedCount: 0,
    };
    byShard.set(shard, part);
    for (const key of keys) part.keys.push(key);
    return { part, at: part.units.push(unit) - 1, keyCount: part.keys.length };
  });
  const parts = [...byShard.values()];
  await Promise.all(
    parts.map(async (part) => Object.assign(part, await read(part.keys, part.units, query))),
  );
  // A reply whose keys have the same versions later holds at this instant.
  await Promise.all(
    parts.map(async (part) => {
      if (part.replies.length === 0) return;
      const { versions } = await read(part.keys, [], query);
      const changed = versions.findIndex((version, at) => version !== part.versions[at]);
      part.unchangedCount = changed < 0 ? versions.length : changed;
    }),
  );
  const replies: Bytes[] = [];
  for (const { part, at, keyCount } of places) {
    // The reads before the first change of shard need not hold that long.
    const isInOrder = at === replies.length || keyCount <= part.unchangedCount;
    if (!isInOrder || at >= part.replies.length) break;
    replies.push(part.replies[at]!);
  }
  return replies;
}

async function read(
  keys: readonly Bytes[],
  units: readonly CommandUnit[],
  query: Query,
): Promise<Pick<Part, 'replies' | 'versions'>> {
  const [first, ...replies] = await query(
    [unitOf([versionsCommand.name, ...keys]), ...units],
    keys[0]!,
  );
  const text = first && decodeReply(first);
  return typeof text === 'string'
    ? { replies, versions: text.split(' ') }
    : { replies: [], versions: [] };
}

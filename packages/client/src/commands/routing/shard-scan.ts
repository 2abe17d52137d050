/**
 * SCAN across shards. It visits runs of adjacent slots in ascending order. The cursor holds the
 * run's first slot, a fingerprint of the run's owner and length, and the owner's own cursor. If a
 * split changes the fingerprint, the run starts over, so keys may repeat but none is missed.
 *
 * Cursors stay below 2^53, because some clients keep them in a double. In an unsharded cluster a
 * cursor is the shard's own.
 */
import { type CommandArgs, type Reply, SLOT_COUNT, unitOf } from '@cashe/codec';
import { askShard, itemsOf, type Shards, type SlotRun } from './shards.js';

/** A shard's cursor is at most 2^32. */
const SHARD_CURSORS = 2 ** 32 + 1;
/** A prime above SLOT_COUNT, so a change of only the owner or only the length always shows. */
const FINGERPRINTS = 2039;
const CURSORS = SLOT_COUNT * FINGERPRINTS * SHARD_CURSORS;

export async function scanShards(args: CommandArgs, shards: Shards): Promise<Reply> {
  const [name = '', text = '', ...options] = args;
  const cursor = /^\d+$/.test(text) ? Number(text) : CURSORS;
  // No scan returns such a cursor. Pass it to a shard, which validates it as Redis does.
  if (cursor >= CURSORS) return shards.run(unitOf(args), 0);
  const own = cursor % SHARD_CURSORS;
  const place = (cursor - own) / SHARD_CURSORS;
  const slot = Math.floor(place / FINGERPRINTS);

  const { reply, shard, runs } = await askShard([name, String(own), ...options], slot, shards);
  const [next, keys] = itemsOf(reply);
  if (keys === undefined) return reply;
  const run = runs.find(({ start, end }) => start <= slot && slot < end);
  if (run === undefined) return [cursorOf(slot, 1, 0), []];
  const fingerprint = fingerprintOf(shard, run);
  if (own !== 0 && place % FINGERPRINTS !== fingerprint) return [cursorOf(slot, 1, 0), []];
  if (next !== '0') return [cursorOf(slot, fingerprint, Number(next)), keys];
  return [run.end === SLOT_COUNT ? '0' : cursorOf(run.end, 1, 0), keys];
}

function fingerprintOf(shard: number, { start, end }: SlotRun): number {
  return (shard * 731 + SLOT_COUNT - (end - start)) % FINGERPRINTS;
}

/** At the start of a run the fingerprint is unused. It is 1 then, so that the cursor is not 0. */
function cursorOf(slot: number, fingerprint: number, own: number): string {
  return String((slot * FINGERPRINTS + fingerprint) * SHARD_CURSORS + own);
}

/**
 * SCAN across shards. It visits runs (ranges of adjacent hash slots with the same owning shard) in
 * ascending order. The cursor packs three numbers: the run's first slot, a fingerprint of the run's
 * owner and length, and the owner's own SCAN cursor. If a shard split changes the fingerprint, the
 * run starts over, so keys may repeat but none is missed. A change of the key groups can move a key
 * to an earlier run, so the fingerprint counts such moves, and then the whole scan starts over.
 *
 * Cursors stay below 2^53, because some clients keep them in a double. In an unsharded cluster the
 * packed cursor equals the shard's own cursor.
 */
import { SLOT_COUNT } from '../cluster/slot.js';
import { listOf, type Reply } from './reply.js';
import type { CommandArgs } from './request.js';
import { nextCovered } from './unit-scope.js';

/** The slots from `start` up to but excluding `end`. */
export interface SlotRun {
  readonly start: number;
  readonly end: number;
}

export interface ShardReply {
  readonly reply: Reply;
  /** The shard that ran the command. */
  readonly shard: number;
  /** The slot ranges that the shard owned when it ran the command. Empty for an error reply. */
  readonly runs: readonly SlotRun[];
  /** See `epochsAgree`. */
  readonly keyEpoch: number;
}

/** Yields each command that the caller must run on the owner of a slot. */
type Steps = Generator<{ readonly args: CommandArgs; readonly slot: number }, Reply, ShardReply>;

/** A shard's cursor is at most 2^32. */
const SHARD_CURSORS = 2 ** 32 + 1;
/**
 * The number of fingerprint values. It is a prime above SLOT_COUNT, so that the fingerprint always
 * changes if only a slot range's owner, or only its length, changes.
 */
const FINGERPRINTS = 2039;
const CURSORS = SLOT_COUNT * FINGERPRINTS * SHARD_CURSORS;

const COUNT_DEFAULT = 10;

/** A page that ends one run goes on with the next, so that a small database takes one call. */
export function* scanShards(args: CommandArgs, covered: Uint8Array | undefined): Steps {
  const countAt = args.findLastIndex((arg, at) => at > 1 && at % 2 === 0 && /^count$/i.test(arg));
  const count = countAt < 0 ? COUNT_DEFAULT : Number(args[countAt + 1]);
  let found: readonly Reply[] = [];
  for (let text = '', slot = -1; ; ) {
    const reply = yield* scanRun(slot < 0 ? args : args.with(1, text), covered);
    const [next, keys] = listOf(reply);
    if (keys === undefined) return reply;
    found = found.concat(listOf(keys));
    text = String(next);
    const nextSlot = Math.floor(Number(text) / SHARD_CURSORS / FINGERPRINTS);
    const startsRun = nextSlot > slot && Number(text) % SHARD_CURSORS === 0;
    if (text === '0' || !startsRun || found.length >= count) return [text, found];
    slot = nextSlot;
  }
}

function* scanRun(args: CommandArgs, covered: Uint8Array | undefined): Steps {
  const [name = '', text = '', ...options] = args;
  const cursor = /^\d+$/.test(text) ? Number(text) : CURSORS;
  // The cursor is malformed or out of range. Pass it to a shard, which validates it as Redis does.
  if (cursor >= CURSORS) return (yield { args, slot: 0 }).reply;
  const own = cursor % SHARD_CURSORS;
  const place = (cursor - own) / SHARD_CURSORS;
  const given = Math.floor(place / FINGERPRINTS);
  // A run that has begun is finished, even if it is no longer covered.
  const slot = own === 0 ? nextCovered(covered, given) : given;
  if (slot < 0) return ['0', []];

  const { keyEpoch, reply, shard, runs } = yield { args: [name, String(own), ...options], slot };
  const [next, keys] = listOf(reply);
  if (keys === undefined) return reply;
  const run = runs.find(({ start, end }) => start <= slot && slot < end);
  const moves = Math.floor(keyEpoch / 2);
  // At the start of a run, the fingerprint has only the moves. It is not 0, which ends a scan.
  const atStart = 1 + (moves % (FINGERPRINTS - 1));
  const again = [cursorOf(moves > 0 ? 0 : slot, atStart, 0), []];
  if (run === undefined) return again;
  const fingerprint = fingerprintOf(shard, run, moves);
  const isChecked = own !== 0 || (given > 0 && moves > 0);
  if (isChecked && place % FINGERPRINTS !== (own === 0 ? atStart : fingerprint)) return again;
  if (next !== '0') return [cursorOf(slot, fingerprint, Number(next)), keys];
  return [nextCovered(covered, run.end) < 0 ? '0' : cursorOf(run.end, atStart, 0), keys];
}

function fingerprintOf(shard: number, { start, end }: SlotRun, moves: number): number {
  return (shard * 731 + moves * 1223 + SLOT_COUNT - (end - start)) % FINGERPRINTS;
}

function cursorOf(slot: number, fingerprint: number, own: number): string {
  return String((slot * FINGERPRINTS + fingerprint) * SHARD_CURSORS + own);
}

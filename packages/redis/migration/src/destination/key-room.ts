/** Asks a key's shard how large the key could become if everything possible were evicted. */
import { setTimeout } from 'node:timers/promises';
import { type Bytes, isArrayReply, unitOf } from '@cashe/codec';
import type { Destination } from './destination.js';

const FLUSH_POLL_MS = 100;
const FLUSH_POLLS_MAX = 300;

interface KeyRoom {
  readonly bytes: number;
  readonly reserveBytes: number;
}

/** Resolves to undefined if the shard cannot say. */
export async function roomOf(
  destination: Destination,
  database: number,
  key: Bytes,
): Promise<KeyRoom | undefined> {
  for (let polls = 0; polls < FLUSH_POLLS_MAX; polls++) {
    const reply = await destination.write(unitOf(['CASHE.ROOM', key]), database, key);
    if (reply === null) await setTimeout(FLUSH_POLL_MS);
    else if (reply === undefined || !isArrayReply(reply)) break;
    else return { bytes: Number(reply[0]), reserveBytes: Number(reply[1]) };
  }
  return undefined;
}

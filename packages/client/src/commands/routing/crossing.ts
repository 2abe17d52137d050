/** The outcome of a unit that has changed nothing, because it needs keys of other shards. */
import type { Bytes, CommandUnit, Crossing, QueryResult, Reply } from '@cashe/codec';
import { crossingInText } from '../../compat/text-crossing.js';

/** As a reply, it is the error for a caller that cannot run the unit across shards. */
export class CrossingReply {
  readonly kind = 'error';
  readonly text: Bytes;
  readonly crossing: Crossing;

  constructor(text: Bytes, crossing: Crossing = { shard: -1, bounds: [] }) {
    this.text = text;
    this.crossing = crossing;
  }
}

export function isCrossing(reply: Reply): reply is CrossingReply {
  return reply instanceof CrossingReply;
}

/** `unit` is the one that has the result's last reply. */
export function crossingOf(
  { crossing, replies }: Pick<QueryResult, 'crossing' | 'replies'>,
  unit: CommandUnit,
): Crossing | undefined {
  const reply = replies[replies.length - 1];
  return (
    crossing ??
    (typeof reply === 'string' && reply[0] === '-' ? crossingInText(reply, unit) : undefined)
  );
}

/** Reads the destination with the code that reads a Redis. */
import { type Bytes, errorTextOf, isArrayReply, type Reply, unitOf } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import { type Readable, RedisError } from '../source/redis-source.js';
import type { Destination } from './destination.js';

export function clusterReader(destination: Destination, database: number): Readable {
  const call = async (...args: Bytes[]): Promise<Reply> => {
    const reply = (await destination.write(unitOf(args), database, '')) ?? null;
    const error = errorTextOf(reply);
    if (error === undefined) return flattened(reply);
    // The key has changed or expired between two reads.
    if (/^(WRONGTYPE|NOGROUP|ERR no such key)/.test(error)) throw new RedisError(error);
    throw new CommandError(exitCodes.refused, `the cluster replied to ${args[0]} with ${error}`);
  };
  return { call, callIfKnown: call };
}

/** Converts the maps and sets of RESP3 to the arrays of RESP2. */
function flattened(reply: Reply): Reply {
  if (isArrayReply(reply)) return reply.map(flattened);
  return typeof reply === 'object' && reply !== null && 'items' in reply
    ? flattened(reply.items)
    : reply;
}

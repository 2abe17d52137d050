/** The commands that open the consumers' reserve: they take work from a queue, or finish it. */
import { OK_REPLY, TIDY_COMMAND, WOKEN_COMMAND } from '@cashe/codec';
import { type Command, NO_KEYS } from '../command.js';

const TAKING: ReadonlySet<string> = new Set([
  ...['lpop', 'rpop', 'lmpop', 'lmove', 'rpoplpush', 'lrem'],
  ...['blpop', 'brpop', 'blmpop', 'blmove', 'brpoplpush', WOKEN_COMMAND],
  ...['zpopmin', 'zpopmax', 'zmpop', 'bzpopmin', 'bzpopmax', 'bzmpop', 'zrem', 'spop', 'smove'],
  ...['xreadgroup', 'xack', 'xclaim', 'xautoclaim', 'xgroup', TIDY_COMMAND],
]);
/** Consumers take a batch with these. Producers use them too, but after adding something. */
const TAKING_IF_FIRST: ReadonlySet<string> = new Set([
  ...['ltrim', 'zremrangebyrank', 'zremrangebyscore'],
  ...['rename', 'renamenx'],
]);

/** Whether a command that has changed something makes its unit a consumer's. */
export function takes(name: string, isFirstWrite: boolean): boolean {
  return TAKING.has(name) || (isFirstWrite && TAKING_IF_FIRST.has(name));
}

/** Internal, and not listed: a backup may hold what consumers had put into the reserve. */
export const reserveCommand: Command = {
  name: 'cashe.reserve',
  group: 'server',
  summary: "Lets the transaction use the consumers' reserve.",
  syntax: '',
  arity: 1,
  access: 'read',
  keys: NO_KEYS,
  reply: 'status',
  isNoScript: true,
  run: () => OK_REPLY,
};

/**
 * The commands that take work from a queue or finish it, and so open the consumers' reserve, and
 * those that may take a lock.
 */
import { type CommandArgs, TIDY_COMMAND, WOKEN_COMMAND } from '@cashe/codec';

const TAKING: ReadonlySet<string> = new Set([
  ...['lpop', 'rpop', 'lmpop', 'lmove', 'rpoplpush', 'lrem'],
  ...['blpop', 'brpop', 'blmpop', 'blmove', 'brpoplpush', WOKEN_COMMAND],
  ...['zpopmin', 'zpopmax', 'zmpop', 'bzpopmin', 'bzpopmax', 'bzmpop', 'zrem', 'spop', 'smove'],
  ...['xreadgroup', 'xack', 'xclaim', 'xautoclaim', 'xgroup', TIDY_COMMAND],
]);
/**
 * These count only as a unit's first write. Consumers use them to take a batch, whereas producers
 * use them after adding something.
 */
const TAKING_IF_FIRST: ReadonlySet<string> = new Set([
  ...['ltrim', 'zremrangebyrank', 'zremrangebyscore'],
  ...['rename', 'renamenx'],
]);

/** Whether a command that has changed something makes its unit a consumer's. */
export function takes(name: string, isFirstWrite: boolean): boolean {
  return TAKING.has(name) || (isFirstWrite && TAKING_IF_FIRST.has(name));
}

/** Whether the command may write a key only if it is absent, as one that takes a lock does. */
export function isConditional([name = '', , , ...options]: CommandArgs): boolean {
  if (/^(eval|evalsha|fcall|m?setnx)$/i.test(name)) return true;
  return /^set$/i.test(name) && options.some((option) => /^nx$/i.test(option));
}

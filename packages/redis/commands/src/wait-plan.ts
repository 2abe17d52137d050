/** What a blocking command waits for. */
import type { CommandArgs, ValueType } from '@cashe/codec';
import type { Blocking } from './command.js';
import { CommandError } from './errors.js';
import { resolveCommand } from './table.js';

/** Returns undefined for a malformed command, whose only attempt then reports the error. */
export function waitPlanOf(
  args: CommandArgs,
): (Blocking & { readonly type: ValueType }) | undefined {
  const command = resolveCommand(args);
  if (typeof command === 'string') return undefined;
  try {
    const blocking = command.blocking?.(args);
    const other = command.group === 'stream' ? 'stream' : 'list';
    return blocking && { ...blocking, type: command.group === 'sorted-set' ? 'zset' : other };
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/**
 * What a pipeline's units with a `scope` need from a gathered span.
 *
 * If a flush or a change of the functions does not commit, all later units of the span are skipped,
 * because they may have seen it. The span also skips KEYS on a large shard: by itself, that command
 * holds no other shard and is free of a span's limits.
 */
import type { Bytes, CommandUnit } from '@cashe/codec';
import { commandNamed } from '@cashe/commands';

/** Returns the name of a pipeline's command on all keys, or undefined for any other unit. */
export function globalNameOf({ commands, isTransaction, scope }: CommandUnit): string | undefined {
  const command = scope === undefined || isTransaction ? undefined : commandNamed(commands[0]![0]!);
  return command?.isGlobal ? command.name : undefined;
}

/** Returns the source that a successful SCRIPT LOAD gives to the leaders of all shards. */
export function loadedScriptOf(unit: CommandUnit, reply: Bytes): Bytes | undefined {
  if (globalNameOf(unit) !== 'script' || reply.startsWith('-')) return undefined;
  const [, subcommand = '', source] = unit.commands[0]!;
  return /^load$/i.test(subcommand) ? source : undefined;
}

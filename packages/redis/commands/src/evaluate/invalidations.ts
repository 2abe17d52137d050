/** Which loads a command makes outdated. See docs/internals/caching.md#load-tokens. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { type Command, type CommandContext, keysOf } from '../command.js';

export interface LoadObserver {
  readonly hasLoads: boolean;
  /** A write names this key of database 0, or with '' all of them. It may change nothing. */
  written(key: Bytes): void;
}

type Moment = Pick<CommandContext, 'keyspace' | 'nowMs'>;

/** The GETEX option that takes its time in the same way. */
const EXPIRY_UNITS: ReadonlyMap<string, string> = new Map([
  ['expire', 'ex'],
  ['pexpire', 'px'],
  ['expireat', 'exat'],
  ['pexpireat', 'pxat'],
]);
/** These write their first key, and only read the others. */
const WRITES_FIRST = /^(bitop|pfmerge|([sz](union|inter|diff)|zrange|geosearch)store)$/;
/** These only read their first key. */
const READS_FIRST = /^(copy|sort|georadius|georadiusbymember)$/;

/** Returns the keys of database 0 that a command names, except those that a write only reads. */
export function invalidatedBy(
  command: Command,
  args: CommandArgs,
  { keyspace, nowMs }: Moment,
): Bytes[] {
  const { group, name } = command;
  const database = keyspace.index;
  if (name === 'flushall' || (name === 'flushdb' && database === 0)) return [''];
  if (name === 'swapdb') return args.includes('0') ? [''] : [];
  if (database !== 0 && name !== 'move' && name !== 'copy') return [];
  if (group === 'pubsub') return [];
  if (onlySetsTtl(name, args, nowMs)) return [];
  return keysOf(command, args)
    .slice(READS_FIRST.test(name) ? 1 : 0, WRITES_FIRST.test(name) ? 1 : undefined)
    .filter((key) => key !== '');
}

/** Whether this command of the group `scripting` runs code that may change or delete a value. */
export function runsWritingScript(
  command: Command,
  args: CommandArgs,
  context: Pick<CommandContext, 'libraries' | 'scripts'>,
): boolean {
  const { scripts } = context;
  let source: Bytes | undefined;
  if (command.name === 'eval') source = args[1];
  else if (command.name === 'evalsha') source = scripts?.sourceOf?.(command.scriptOf!(args));
  else if (command.name === 'fcall') {
    const [library, found] = context.libraries.find(args[1]!) ?? [];
    if (found?.flags.includes('no-writes')) return false;
    source = library?.code;
  } else return false;
  const argv = args.slice(3 + Number(args[2]));
  return source === undefined || scripts?.keepsValues?.(source, argv) !== true;
}

/** A time that has passed deletes the key. */
function onlySetsTtl(name: string, args: CommandArgs, nowMs: number): boolean {
  const unit = EXPIRY_UNITS.get(name);
  if (unit !== undefined) return !hasPassed(unit, args[2], nowMs);
  // If the option of GETEX is repeated, the last one counts.
  if (name === 'getex') return !hasPassed(args[2]?.toLowerCase(), args.at(-1), nowMs);
  return name === 'persist';
}

function hasPassed(unit: string | undefined, time: Bytes | undefined, nowMs: number): boolean {
  if (unit === 'exat') return Number(time) * 1000 <= nowMs;
  if (unit === 'pxat') return Number(time) <= nowMs;
  return (unit === 'ex' || unit === 'px') && Number(time) <= 0;
}

/** The EXPIRE and TTL families. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { type ExpiryUnit, expiryOf } from '../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';

export const expiryCommands: readonly Command[] = [
  expireCommand('expire', 'ex', 'seconds', "Sets a key's TTL in seconds."),
  expireCommand('pexpire', 'px', 'milliseconds', "Sets a key's TTL in milliseconds."),
  expireCommand('expireat', 'exat', 'time', "Sets a key's expiry as a Unix time in seconds."),
  expireCommand('pexpireat', 'pxat', 'time-ms', "Sets a key's expiry as a Unix time in ms."),
  ttlCommand('ttl', 'ex', "Returns a key's TTL in seconds."),
  ttlCommand('pttl', 'px', "Returns a key's TTL in milliseconds."),
  ttlCommand('expiretime', 'exat', "Returns a key's expiry as a Unix time in seconds."),
  ttlCommand('pexpiretime', 'pxat', "Returns a key's expiry as a Unix time in ms."),
  {
    name: 'persist',
    group: 'generic',
    summary: "Removes a key's expiry.",
    syntax: 'key',
    arity: 2,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    isBlind: () => true,
    run: (context, args) => (persistKey(context, args[1]!) ? 1 : 0),
  },
];

/** Sets the expiry of an existing key. A time in the past deletes it. */
export function expireKey(context: CommandContext, key: Bytes, atMs: number): void {
  context.keyspace.expire(key, atMs);
  context.notify('g', atMs <= context.nowMs ? 'del' : 'expire', key);
}

/** Returns whether the key had an expiry. */
export function persistKey(context: CommandContext, key: Bytes): boolean {
  if (!context.keyspace.expiresAt(key)) return false;
  context.keyspace.expire(key, undefined);
  context.notify('g', 'persist', key);
  return true;
}

function expireCommand(name: string, unit: ExpiryUnit, time: string, summary: string): Command {
  return {
    name,
    group: 'generic',
    summary,
    syntax: `key ${time} [NX | XX | GT | LT]`,
    arity: -3,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    isBlind: () => true,
    run(context, args) {
      const key = args[1]!;
      const conditions = conditionsOf(args);
      const atMs = expiryOf(args[2]!, unit, context.nowMs, name);
      const current = context.keyspace.expiresAt(key);
      if (current === undefined) return 0;
      const currentMs = current === 0 ? Number.POSITIVE_INFINITY : current;
      if (conditions.includes(current === 0 ? 'xx' : 'nx')) return 0;
      if (conditions.includes('gt') && atMs <= currentMs) return 0;
      if (conditions.includes('lt') && atMs >= currentMs) return 0;
      expireKey(context, key, atMs);
      return 1;
    },
  };
}

const CONDITION = /^(nx|xx|gt|lt)$/i;

function conditionsOf(args: CommandArgs): string[] {
  const conditions: string[] = [];
  for (let at = 3; at < args.length; at++) {
    const option = args[at]!;
    if (!CONDITION.test(option)) throw new CommandError(`ERR Unsupported option ${option}`);
    conditions.push(option.toLowerCase());
  }
  if (conditions.includes('nx') && conditions.some((other) => other !== 'nx')) {
    throw new CommandError('ERR NX and XX, GT or LT options at the same time are not compatible');
  }
  if (conditions.includes('gt') && conditions.includes('lt')) {
    throw new CommandError('ERR GT and LT options at the same time are not compatible');
  }
  return conditions;
}

function ttlCommand(name: string, unit: ExpiryUnit, summary: string): Command {
  const isRelative = unit === 'ex' || unit === 'px';
  const scale = unit === 'ex' || unit === 'exat' ? 1000 : 1;
  return {
    name,
    group: 'generic',
    summary,
    syntax: 'key',
    arity: 2,
    access: 'read',
    keys: ONE_KEY,
    reply: name.startsWith('p') ? 'long' : 'integer',
    run(context, args) {
      const atMs = context.keyspace.expiresAt(args[1]!);
      if (atMs === undefined) return -2;
      if (atMs === 0) return -1;
      return Math.round((isRelative ? atMs - context.nowMs : atMs) / scale);
    },
  };
}

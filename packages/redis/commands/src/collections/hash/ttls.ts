/** The HEXPIRE and HTTL families, and the other commands that have a FIELDS argument. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import type { ExpiryUnit } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { type Field, Hash, NEVER } from './hash.js';
import { accessRequestOf, expireRequestOf, fieldsOf } from './ttl-arguments.js';

const FIELDS = 'FIELDS numfields field [field ...]';
const TIMES = 'EX seconds | PX milliseconds | EXAT time | PXAT time-ms';
const [NO_FIELD, NO_TTL] = [-2, -1];
/** An expiry that has always passed. */
const PAST: number = Number.NEGATIVE_INFINITY;

const write = { group: 'hash', access: 'write', keys: ONE_KEY } as const;

export const fieldTtlCommands: readonly Command[] = [
  expireCommand('hexpire', 'ex', 'seconds', 'TTL of fields of a hash in seconds'),
  expireCommand('hpexpire', 'px', 'milliseconds', 'TTL of fields of a hash in milliseconds'),
  expireCommand('hexpireat', 'exat', 'time', 'expiry of fields as a Unix time in seconds'),
  expireCommand('hpexpireat', 'pxat', 'time-ms', 'expiry of fields as a Unix time in ms'),
  ttlCommand('httl', 'ex', 'TTLs of fields of a hash in seconds'),
  ttlCommand('hpttl', 'px', 'TTLs of fields of a hash in milliseconds'),
  ttlCommand('hexpiretime', 'exat', 'expiries of fields as Unix times in seconds'),
  ttlCommand('hpexpiretime', 'pxat', 'expiries of fields as Unix times in ms'),
  {
    ...write,
    name: 'hpersist',
    summary: 'Removes the TTLs of fields of a hash.',
    syntax: `key ${FIELDS}`,
    arity: -5,
    reply: 'integers',
    run(context, args) {
      const hash = new Hash(context, args[1]!);
      return retime(context, hash, fieldsOf(args), NEVER).map(({ expiresAtMs, value }) =>
        value === undefined ? NO_FIELD : expiresAtMs === NEVER ? NO_TTL : 1,
      );
    },
  },
  {
    ...write,
    name: 'hgetdel',
    summary: 'Returns the values of fields of a hash, and deletes the fields.',
    syntax: `key ${FIELDS}`,
    arity: -5,
    reply: 'strings?[]',
    run: (context, args) =>
      valuesOf(retime(context, new Hash(context, args[1]!), fieldsOf(args), PAST)),
  },
  {
    ...write,
    name: 'hgetex',
    summary: 'Returns the values of fields of a hash, and sets or removes their TTL.',
    syntax: `key [${TIMES} | PERSIST] ${FIELDS}`,
    arity: -5,
    reply: 'strings?[]',
    run(context, args) {
      const hash = new Hash(context, args[1]!);
      const { atMs, fields } = accessRequestOf(args, 'hgetex', context.nowMs);
      if (atMs === undefined) return valuesOf(fields.map((name) => hash.find(name)));
      return valuesOf(retime(context, hash, fields, atMs));
    },
  },
  {
    ...write,
    name: 'hsetex',
    summary: 'Sets fields of a hash with a TTL. Returns 0 if the condition fails for any of them.',
    syntax: `key [FNX | FXX] [${TIMES} | KEEPTTL] FIELDS numfields field value [field value ...]`,
    arity: -6,
    reply: 'integer',
    run: setWithTtl,
  },
];

/**
 * Sets the expiry of the fields that exist and meet the condition. A time in the past deletes them.
 * Returns all fields as they were before.
 */
function retime(
  context: CommandContext,
  hash: Hash,
  names: readonly Bytes[],
  atMs: number,
  condition?: string,
): Field[] {
  const isPast = atMs <= context.nowMs;
  let hasChanged = false;
  const fields = names.map((name) => {
    const field = hash.find(name);
    if (field.value === undefined || !meets(field, condition, atMs)) return field;
    if (atMs === NEVER && field.expiresAtMs === NEVER) return field;
    if (isPast) hash.delete(field);
    else hash.write(field, field.value, atMs);
    hasChanged = true;
    return field;
  });
  const event = isPast ? 'hdel' : atMs === NEVER ? 'hpersist' : 'hexpire';
  if (hasChanged) context.notify('h', event, hash.key);
  return fields;
}

function meets({ expiresAtMs }: Field, condition: string | undefined, atMs: number): boolean {
  if (condition === 'gt') return atMs > expiresAtMs;
  if (condition === 'lt') return atMs < expiresAtMs;
  return condition !== (expiresAtMs === NEVER ? 'xx' : 'nx');
}

function valuesOf(fields: readonly Field[]): Reply {
  return fields.map(({ value }) => value ?? null);
}

function setWithTtl(context: CommandContext, args: CommandArgs): number {
  const { atMs, condition, fields } = accessRequestOf(args, 'hsetex', context.nowMs);
  const hash = new Hash(context, args[1]!);
  const names = fields.filter((_, at) => at % 2 === 0);
  const fails = (name: Bytes): boolean =>
    condition === (hash.find(name).value === undefined ? 'fxx' : 'fnx');
  if (condition !== undefined && names.some(fails)) return 0;
  const isPast = atMs !== undefined && atMs <= context.nowMs;
  for (const [at, name] of names.entries()) {
    hash.write(hash.find(name), fields[2 * at + 1]!, isPast ? NEVER : atMs);
  }
  context.notify('h', 'hset', hash.key);
  if (isPast) retime(context, hash, names, PAST);
  else if (Number.isFinite(atMs)) context.notify('h', 'hexpire', hash.key);
  return 1;
}

function expireCommand(name: string, unit: ExpiryUnit, time: string, what: string): Command {
  return {
    ...write,
    name,
    summary: `Sets the ${what}.`,
    syntax: `key ${time} [NX | XX | GT | LT] ${FIELDS}`,
    arity: -6,
    reply: 'integers',
    run(context, args) {
      const hash = new Hash(context, args[1]!);
      const { atMs, condition, fields } = expireRequestOf(args, unit, context.nowMs);
      const done = atMs <= context.nowMs ? 2 : 1;
      return retime(context, hash, fields, atMs, condition).map((field) =>
        field.value === undefined ? NO_FIELD : meets(field, condition, atMs) ? done : 0,
      );
    },
  };
}

function ttlCommand(name: string, unit: ExpiryUnit, what: string): Command {
  return {
    ...write,
    access: 'read',
    name,
    summary: `Returns the ${what}.`,
    syntax: `key ${FIELDS}`,
    arity: -5,
    reply: 'integers',
    run(context, args) {
      const hash = new Hash(context, args[1]!);
      const originMs = unit.endsWith('at') ? 0 : context.nowMs;
      return fieldsOf(args).map((field) => {
        const { expiresAtMs, value } = hash.find(field);
        if (expiresAtMs === NEVER) return value === undefined ? NO_FIELD : NO_TTL;
        return Math.ceil((expiresAtMs - originMs) / (unit.startsWith('ex') ? 1000 : 1));
      });
    },
  };
}

/** The ways in which keys can grow or arrive in a shard. */
import { type CommandArgs, type CommandUnit, type Op, opFor, unitOf } from '@cashe/codec';

export interface GrowingWrite {
  readonly name: string;
  /** They are sent together, and each is atomic. */
  readonly requests: readonly (CommandUnit | Op)[];
  /** The keys of the last request, which must exist afterwards. */
  readonly keys: readonly string[];
  /** The most values and keys that the requests add. */
  readonly values: number;
  readonly entries: number;
}

export interface WriteShape {
  /** Two names that may be in different shards. */
  readonly key: string;
  readonly other: string;
  /** One name for each value. */
  readonly keys: readonly string[];
  readonly value: string;
  /** 0 for none. */
  readonly ttlMs: number;
}

/** Returns sequences of writes, each of which stores the shape's values in another way. */
export function growingWrites({ key, keys, other, ttlMs, value }: WriteShape): GrowingWrite[][] {
  const values = keys.length;
  const pairs = keys.flatMap((one) => [one, value]);
  const sets = keys.map((one) => ['SET', one, value, ...(ttlMs ? ['PX', `${ttlMs}`] : [])]);
  const atomic = (unit: CommandUnit, written: readonly string[]): GrowingWrite => {
    const name = unit.isTransaction ? 'MULTI' : `${unit.commands[0]?.[0]}`;
    return { name, requests: [unit], keys: written, values, entries: written.length };
  };
  const into = (target: string, ...command: string[]) => atomic(unitOf(command), [target]);
  const burst = (name: string, requests: GrowingWrite['requests']): GrowingWrite => {
    return { name: `a burst of ${name}`, requests, keys: keys.slice(-1), values, entries: values };
  };
  const each = (name: string, ...args: string[]): GrowingWrite => {
    const units = keys.map((one) => unitOf([name, one, ...args]));
    return burst(name, units);
  };
  const expire = ttlMs ? [{ ...into(key, 'PEXPIRE', key, `${ttlMs}`), values: 0 }] : [];
  const list = [into(key, 'RPUSH', key, ...keys.map(() => value)), ...expire];
  const hash = [into(key, 'HSET', key, ...pairs), ...expire];
  const ops = keys.map((one) => opFor.set(one, Buffer.from(value), ttlMs));
  return [
    [atomic(unitOf(['MSET', ...pairs]), keys)],
    [atomic({ ...unitOf([]), commands: sets, isTransaction: true }, keys)],
    [atomic(scriptOf(keys, sets), keys)],
    [atomic(scriptOf([other], sets), keys)],
    [burst('ops', ops)],
    [each('SET', ''), burst('ops', ops)],
    [each('SET', ''), each('APPEND', value)],
    [each('SETRANGE', `${value.length - 1}`, 'x')],
    [each('SETBIT', `${8 * value.length - 1}`, '1')],
    keys.map(() => ({ ...into(key, 'LPUSH', key, value), values: 1 })),
    [...hash, into(other, 'COPY', key, other)],
    [...list, into(other, 'RENAME', key, other)],
    [...hash, atomic(scriptOf([other], [['RENAME', key, other]]), [other])],
    [...list, into(other, 'SORT', key, 'ALPHA', 'STORE', other)],
    [...list, { ...into(other, 'LMOVE', key, other, 'LEFT', 'RIGHT'), values: 1 }],
  ];
}

function scriptOf(listed: readonly string[], commands: readonly CommandArgs[]): CommandUnit {
  return unitOf(['EVAL', 'script 0', `${listed.length}`, ...listed, JSON.stringify(commands)]);
}

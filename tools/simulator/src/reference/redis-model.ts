/**
 * A model of the Redis commands that the simulated clients use, on plain arrays and maps. It shares
 * no code with the production implementation and ignores log and storage formats. It assumes that a
 * key is never used with two types.
 */
import { type CommandArgs, errorReply, NULL_ARRAY, OK_REPLY, type Reply } from '@cashe/codec';
import { commandsOfScript } from '../node/sim-scripts.js';

/** An immutable value: a string, a list, or a map of hash fields or sorted set scores. */
export type ModelValue = string | readonly string[] | ReadonlyMap<string, string>;

export class RedisModel {
  readonly values: Map<string, ModelValue>;
  /** The expiry of each key that has one, in cluster time. */
  readonly expiries: Map<string, number> = new Map();
  readonly #nowMs: number;
  readonly #defaultTtlMs: number;

  constructor(values: ReadonlyMap<string, ModelValue>, nowMs: number, defaultTtlMs: number) {
    this.values = new Map(values);
    this.#nowMs = nowMs;
    this.#defaultTtlMs = defaultTtlMs;
  }

  run([name = '', key = '', ...args]: CommandArgs): Reply {
    if (name === 'cashe.woken') return this.run(args);
    if (name.startsWith('EVAL')) {
      return commandsOfScript(args.slice(1 + Number(args[0]))).map((command) => this.run(command));
    }
    const reply = this.#anyType(name, key, args);
    if (reply !== undefined) return reply;
    if (name.startsWith('H')) return this.#hash(name, key, args);
    if (name.startsWith('Z')) return this.#sortedSet(name, key, args);
    return /^[BLR]/.test(name) ? this.#list(name, key, args) : this.#string(name, key, args);
  }

  #anyType(name: string, key: string, [first = '']: CommandArgs): Reply | undefined {
    const value = this.values.get(key);
    const expireAtMs = this.expiries.get(key);
    const found = value === undefined ? 0 : 1;
    switch (name) {
      case 'EXISTS':
        return found;
      case 'DEL':
        this.#delete(key);
        return found;
      case 'PEXPIRE':
        if (found) this.expiries.set(key, this.#nowMs + Number(first));
        return found;
      case 'PERSIST':
        return this.expiries.delete(key) ? 1 : 0;
      case 'PTTL':
        return expireAtMs === undefined ? found - 2 : expireAtMs - this.#nowMs;
      case 'RENAME':
        if (value === undefined) return errorReply('ERR no such key');
        this.#delete(key);
        this.#delete(first);
        this.values.set(first, value);
        if (expireAtMs !== undefined) this.expiries.set(first, expireAtMs);
        return OK_REPLY;
      default:
        return undefined;
    }
  }

  #string(name: string, key: string, [first = '', , ttlMs]: CommandArgs): Reply {
    const old = this.values.get(key) as string | undefined;
    switch (name) {
      case 'GET':
        return old ?? null;
      case 'SET':
        this.#delete(key);
        this.#put(key, first);
        if (ttlMs !== undefined) this.expiries.set(key, this.#nowMs + Number(ttlMs));
        return OK_REPLY;
      case 'INCR':
        this.#put(key, String(Number(old ?? 0) + 1));
        return Number(old ?? 0) + 1;
      case 'APPEND':
        this.#put(key, (old ?? '') + first);
        return (old ?? '').length + first.length;
      default:
        return unknown(name);
    }
  }

  #list(name: string, key: string, args: CommandArgs): Reply {
    const listAt = (at: string) => (this.values.get(at) ?? []) as readonly string[];
    const list = listAt(key);
    const [first = ''] = args;
    switch (name) {
      case 'RPUSH':
        this.#store(key, [...list, ...args]);
        return list.length + args.length;
      case 'LPOP':
        this.#store(key, list.slice(Number(first)));
        return list.length === 0 ? NULL_ARRAY : list.slice(0, Number(first));
      case 'BLPOP':
        this.#store(key, list.slice(1));
        return list[0] === undefined ? NULL_ARRAY : [key, list[0]];
      case 'RPOPLPUSH':
        this.#store(first, [...list.slice(-1), ...listAt(first)]);
        this.#store(key, list.slice(0, -1));
        return list.at(-1) ?? null;
      // The simulated clients always pass -1 as the stop index, so LTRIM and LRANGE ignore it.
      case 'LTRIM':
        this.#store(key, list.slice(Number(first)));
        return OK_REPLY;
      case 'LRANGE':
        return list.slice(Number(first));
      case 'LLEN':
        return list.length;
      default:
        return unknown(name);
    }
  }

  #hash(name: string, key: string, args: CommandArgs): Reply {
    switch (name) {
      case 'HSET':
        return this.#putAll(key, pairsOf(args));
      case 'HDEL':
        return this.#deleteAll(key, args);
      case 'HMGET':
        return args.map((field) => this.#mapAt(key).get(field) ?? null);
      case 'HLEN':
        return this.#mapAt(key).size;
      default:
        return unknown(name);
    }
  }

  #sortedSet(name: string, key: string, args: CommandArgs): Reply {
    const sorted = [...this.#mapAt(key)].sort(([one, score], [other, otherScore]) => {
      return Number(score) - Number(otherScore) || (one < other ? -1 : 1);
    });
    const members = sorted.map(([member]) => member);
    const [first = ''] = args;
    switch (name) {
      case 'ZADD':
        return this.#putAll(key, pairsOf([...args].reverse()).reverse());
      case 'ZREM':
        return this.#deleteAll(key, args);
      case 'ZPOPMIN':
        this.#deleteAll(key, members.slice(0, Number(first)));
        return sorted.slice(0, Number(first)).flat();
      case 'ZRANGE':
        return members.slice(Number(first));
      case 'ZRANK':
        return members.includes(first) ? members.indexOf(first) : null;
      default:
        return unknown(name);
    }
  }

  #mapAt(key: string): ReadonlyMap<string, string> {
    return (this.values.get(key) ?? new Map()) as ReadonlyMap<string, string>;
  }

  /** Returns the number of added elements. */
  #putAll(key: string, pairs: readonly (readonly [string, string])[]): number {
    const old = this.#mapAt(key);
    this.#store(key, new Map([...old, ...pairs]));
    return this.#mapAt(key).size - old.size;
  }

  /** Returns the number of deleted elements. */
  #deleteAll(key: string, elements: readonly string[]): number {
    const old = this.#mapAt(key);
    this.#store(key, new Map([...old].filter(([element]) => !elements.includes(element))));
    return old.size - this.#mapAt(key).size;
  }

  #store(key: string, collection: Exclude<ModelValue, string>): void {
    if ([...collection].length === 0) this.#delete(key);
    else this.#put(key, collection);
  }

  #put(key: string, value: ModelValue): void {
    const isNew = !this.values.has(key);
    if (isNew && this.#defaultTtlMs > 0) this.expiries.set(key, this.#nowMs + this.#defaultTtlMs);
    this.values.set(key, value);
  }

  #delete(key: string): void {
    this.values.delete(key);
    this.expiries.delete(key);
  }
}

function pairsOf(args: CommandArgs): (readonly [string, string])[] {
  return args.flatMap((arg, at) => (at % 2 === 0 ? [[arg, args[at + 1] ?? ''] as const] : []));
}

function unknown(name: string): never {
  throw new Error(`the model has no command ${name}`);
}

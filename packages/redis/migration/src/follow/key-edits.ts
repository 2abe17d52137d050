/** The writes to large keys that `--follow` has received and not yet applied. */
import { type Bytes, type CommandArgs, detached } from '@cashe/codec';
import { loggedTrimOf } from '../stream-trim.js';

/** Beyond this many keys, the one that has been tracked longest is dropped. */
const KEYS_MAX = 500_000;
const HELD_BYTES_MAX = 256 * 1024 * 1024;
/** About the memory of an argument, besides its bytes. */
const ARGUMENT_BYTES = 48;

/** For each type, the command that returns its size, and those that depend on no other key. */
const TYPES: ReadonlyMap<string, readonly [counter: string, edits: RegExp]> = new Map([
  ['string', ['STRLEN', /^(APPEND|SETRANGE|SETBIT|BITFIELD)$/]],
  ['list', ['LLEN', /^([LR]PUSHX?|[LR]POP|LSET|LREM|LTRIM|LINSERT)$/]],
  ['set', ['SCARD', /^S(ADD|REM)$/]],
  ['zset', ['ZCARD', /^Z(ADD|INCRBY|REM(RANGEBY\w+)?|POPMIN|POPMAX)$/]],
  ['stream', ['XLEN', /^X(ADD|DEL|TRIM|SETID|GROUP|ACK|CLAIM)$/]],
  // The sizes may differ for a moment, because each side expires fields by itself.
  ['hash', ['EXISTS', /^H(M?SET|SETNX|SETEX|INCRBY|DEL|PEXPIREAT|PERSIST)$/]],
]);

interface Edit {
  /** The replication offset at which the command starts. */
  readonly offset: number;
  /** The name is in upper case. A push has no element if that came from another list. */
  readonly args: CommandArgs;
}

export interface EditedKey {
  readonly type: string;
  readonly counter: string;
  readonly edits: Edit[];
}

export class KeyEdits {
  readonly #keys = new Map<string, EditedKey>();
  #bytes = 0;

  /** Collects the key's writes from now on. Returns undefined if it cannot. */
  start(database: number, key: Bytes, type: string): EditedKey | undefined {
    this.stop(database, key);
    const counter = TYPES.get(type)?.[0];
    if (counter === undefined) return undefined;
    if (this.#keys.size === KEYS_MAX) this.#drop(this.#keys.keys().next().value!);
    const edited = { type, counter, edits: [] };
    this.#keys.set(`${database} ${key}`, edited);
    return edited;
  }

  /** Returns undefined if the key must be copied whole. */
  get(database: number, key: Bytes): EditedKey | undefined {
    return this.#keys.get(`${database} ${key}`);
  }

  stop(database: number, key: Bytes): void {
    this.#drop(`${database} ${key}`);
  }

  stopAll(database?: number): void {
    const prefix = database === undefined ? '' : `${database} `;
    for (const name of this.#keys.keys()) if (name.startsWith(prefix)) this.#drop(name);
  }

  /** Takes a command that has changed the key, with its name in upper case. */
  add(database: number, key: Bytes, command: CommandArgs, offset: number): void {
    const edited = this.get(database, key);
    // The TTL is read from the source with every update.
    if (edited === undefined || /^(P?EXPIRE(AT)?|PERSIST)$/.test(command[0]!)) return;
    const parts = partsFor(key, command);
    const [, replayable] = TYPES.get(edited.type)!;
    if (this.#bytes > HELD_BYTES_MAX || !parts.every(([name = '']) => replayable.test(name))) {
      this.stop(database, key);
      return;
    }
    for (const args of parts) {
      edited.edits.push({ offset, args: args.map(detached) });
      this.#bytes += weightOf(args);
    }
  }

  /** Removes the commands before the offset, and returns them. */
  take({ edits }: EditedKey, offset: number): CommandArgs[] {
    const count = edits.findLastIndex((edit) => edit.offset < offset) + 1;
    const taken = edits.splice(0, count).map(({ args }) => args);
    for (const args of taken) this.#bytes -= weightOf(args);
    return taken;
  }

  #drop(name: string): void {
    const edited = this.#keys.get(name);
    if (edited !== undefined) this.take(edited, Number.POSITIVE_INFINITY);
    this.#keys.delete(name);
  }
}

export function weightOf(args: CommandArgs): number {
  return args.reduce((sum, { length }) => sum + length + ARGUMENT_BYTES, 0);
}

/** What a command does to one of its keys. */
function partsFor(key: Bytes, args: CommandArgs): CommandArgs[] {
  const [name, from, to, third = 'RIGHT', fourth = 'LEFT'] = args;
  const moved = (out: CommandArgs, into: CommandArgs): CommandArgs[] => [
    ...(key === from ? [out] : []),
    ...(key === to ? [into] : []),
  ];
  if (name === 'SMOVE') return moved(['SREM', key, third], ['SADD', key, third]);
  if (name === 'LMOVE' || name === 'RPOPLPUSH') {
    const [out, into] = [third, fourth].map((side) => side.charAt(0).toUpperCase());
    return moved([`${out}POP`, key], [`${into}PUSH`, key]);
  }
  if (name !== 'XADD' && name !== 'XTRIM') return [args];
  const { plain, trim, policy, hasProducer } = loggedTrimOf(args);
  // Cashe rejects the other forms, and the key is then copied whole.
  return [policy === 'KEEPREF' && !hasProducer ? plain.toSpliced(2, 0, ...trim) : args];
}

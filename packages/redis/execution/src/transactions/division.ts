/** Divides a transaction into one part per shard, and joins the parts' replies. */
import {
  type Bytes,
  type CommandArgs,
  type CommandRequest,
  type CommandUnit,
  DATABASE_COUNT,
  encodeReply,
  errorTextOf,
  isArrayReply,
  type Reply,
  SLOT_COUNT,
  watchedKeyOf,
} from '@cashe/codec';
import { type Command, keysOf, resolveCommand, takes } from '@cashe/commands';
import type { Plan, ShardPart } from './plan.js';

/** Stands for the slots of a command that may use any keys of its shard. */
export const ANY_SLOT: number = SLOT_COUNT;
/** The commands that may use keys which they do not list, or use them in another database. */
const OPEN = /^(eval|fcall|sort|copy|move)/;

export interface SlotOwners {
  /** The group that runs the commands without keys. */
  readonly home: number;
  slotOf(key: Bytes, database: number): number;
  groupOf(slot: number): number;
}

/** What one command of a part contributes to the reply of the transaction's command `at`. */
interface Piece {
  readonly at: number;
  /** If the command is divided, the positions of this piece's keys among all its keys. */
  readonly positions?: readonly number[] | undefined;
}

interface Part extends ShardPart {
  readonly commands: CommandArgs[];
  readonly watches: Bytes[];
  readonly slots: Set<number>;
  /** Undefined for a SELECT that the division has added. */
  readonly pieces: (Piece | undefined)[];
  database: number;
  mayTake: boolean;
}

export class Division implements Plan {
  readonly parts: Map<number, Part> = new Map();
  /** A command lists keys of several shards, and cannot be divided. */
  isSpread = false;
  /** A command may need other shards than its arguments show. */
  maySpread = false;
  readonly #request: CommandRequest;
  readonly #unit: CommandUnit;
  readonly #owners: SlotOwners;
  #database: number;
  #hasWrite = false;

  constructor(request: CommandRequest, unit: CommandUnit, owners: SlotOwners) {
    this.#request = request;
    this.#unit = unit;
    this.#owners = owners;
    this.#database = unit.otherDatabase ?? request.database;
    for (const token of this.#unit.watches) {
      const { key, database } = watchedKeyOf(token, this.#database);
      this.#partWith(key, database).watches.push(token);
    }
    for (const [at, args] of this.#unit.commands.entries()) this.#add(args, at);
  }

  requestOf(part: Part): CommandRequest {
    return { ...this.#request, units: [part] };
  }

  mayTakeBeside(part: Part): boolean {
    if (this.parts.size === 1) return false;
    return [...this.parts.values()].some((other) => other !== part && other.mayTake);
  }

  failureIn(part: Part, reply: Reply): { readonly reply: Reply } | undefined {
    if (!part.isTransaction) {
      // A script that fails keeps its writes.
      if (this.parts.size === 1) return undefined;
      const isUnmet = reply === 0 && part.commands[0]![0]!.toLowerCase() === 'msetnx';
      return isUnmet || errorTextOf(reply) !== undefined ? { reply } : undefined;
    }
    if (!isArrayReply(reply)) return { reply };
    // The other shards cannot undo their pieces of a single command.
    const error = reply.find((one, at) => {
      return part.pieces[at]?.positions !== undefined && errorTextOf(one) !== undefined;
    });
    return error === undefined ? undefined : { reply: error };
  }

  join(replies: ReadonlyMap<Part, Reply>): Bytes {
    const joined = new Array<Reply>(this.#unit.commands.length).fill(null);
    for (const [{ isTransaction, pieces }, reply] of replies) {
      const items = isTransaction ? (reply as readonly Reply[]) : [reply];
      for (const [index, piece] of pieces.entries()) {
        if (piece === undefined) continue;
        joined[piece.at] = this.#merged(joined[piece.at] ?? null, items[index] ?? null, piece);
      }
    }
    const whole = this.#unit.isTransaction ? joined : (joined[0] ?? null);
    return encodeReply(whole, this.#request.protocol);
  }

  #merged(before: Reply, item: Reply, { at, positions }: Piece): Reply {
    if (positions === undefined) return item;
    if (isArrayReply(item)) {
      const values = (before ?? []) as Reply[];
      for (const [index, position] of positions.entries()) values[position] = item[index] ?? null;
      return values;
    }
    const isCount = typeof item === 'number' && !/^msetnx$/i.test(this.#unit.commands[at]![0]!);
    return isCount ? Number(before) + item : item;
  }

  #add(args: CommandArgs, at: number): void {
    const command = resolveCommand(args);
    const { groupOf, home } = this.#owners;
    if (typeof command === 'string' || command.isGlobal) {
      if (typeof command !== 'string')
        this.isSpread ||= this.#unit.isTransaction || command.name === 'swapdb';
      this.#append(this.#partOf(home), args, { at });
      return;
    }
    const isScript = command.group === 'scripting';
    const [key, ...others] = keysOf(command, args).filter((one) => one !== '' || !isScript);
    const isOpen = OPEN.test(command.name);
    this.maySpread ||= isOpen;
    const mayTake = isScript || takes(command.name, !this.#hasWrite);
    this.#hasWrite ||= command.access === 'write';
    if (key === undefined) {
      const part = this.#partOf(isScript ? groupOf(0) : home);
      part.mayTake ||= mayTake;
      if (isScript) part.slots.add(0).add(ANY_SLOT);
      this.#append(part, args, { at });
      if (command.name === 'select') this.#select(part, args[1]!);
    } else if (command.fansOut || (command.name === 'msetnx' && !this.#unit.isTransaction)) {
      this.#addPieces(command, args, at);
    } else {
      const part = this.#partWith(key, this.#database);
      const slots = others.map((other) => this.#owners.slotOf(other, this.#database));
      this.isSpread ||= slots.some((slot) => groupOf(slot) !== part.group);
      if (isOpen || slots.length > 0) part.slots.add(ANY_SLOT);
      part.mayTake ||= mayTake;
      this.#append(part, args, { at });
    }
  }

  #select(part: Part, index: Bytes): void {
    if (!/^(0|[1-9]\d?)$/.test(index) || Number(index) >= DATABASE_COUNT) return;
    this.#database = Number(index);
    part.database = this.#database;
  }

  #addPieces({ keys: { step } }: Command, args: CommandArgs, at: number): void {
    const [name = '', first = ''] = args;
    if ((args.length - 1) % step !== 0) {
      // A key lacks its value. One shard produces the usual error.
      this.#append(this.#partWith(first, this.#database), [name, first, '', first], { at });
      return;
    }
    const pieces = new Map<Part, { readonly args: Bytes[]; readonly positions: number[] }>();
    for (let index = 1; index < args.length; index += step) {
      const part = this.#partWith(args[index]!, this.#database);
      const piece = pieces.get(part) ?? { args: [name], positions: [] };
      pieces.set(part, piece);
      piece.args.push(...args.slice(index, index + step));
      piece.positions.push((index - 1) / step);
    }
    for (const [part, piece] of pieces) {
      const positions = pieces.size > 1 ? piece.positions : undefined;
      this.#append(part, piece.args, { at, positions });
    }
  }

  #append(part: Part, args: CommandArgs, piece: Piece): void {
    if (part.database !== this.#database) {
      part.database = this.#database;
      part.commands.push(['select', `${part.database}`]);
      part.pieces.push(undefined);
    }
    part.commands.push(args);
    part.pieces.push(piece);
  }

  #partWith(key: Bytes, database: number): Part {
    const slot = this.#owners.slotOf(key, database);
    const part = this.#partOf(this.#owners.groupOf(slot));
    part.slots.add(slot);
    return part;
  }

  #partOf(group: number): Part {
    const known = this.parts.get(group);
    if (known !== undefined) return known;
    const { isTransaction, otherDatabase } = this.#unit;
    const database = otherDatabase ?? this.#request.database;
    const slots = new Set<number>();
    const part = {
      group,
      isTransaction,
      otherDatabase,
      database,
      commands: [],
      watches: [],
      pieces: [],
      slots,
      mayTake: false,
    };
    this.parts.set(group, part);
    return part;
  }
}

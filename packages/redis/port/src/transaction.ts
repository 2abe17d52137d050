/** The commands that a connection has queued since MULTI, and the keys that it watches. */
import { ARGUMENT_HEAP_BYTES, argumentsMaxFor, type Bytes, type CommandArgs } from '@cashe/codec';
import type { Command } from '@cashe/commands';
import { tooLarge } from './error-replies.js';
import { bytesOf, PendingUnit } from './pending-unit.js';
import type { PortState } from './port-state.js';

/** A queued command that this node runs itself, after the leader has run the transaction. */
export interface QueuedLocal {
  /** The position of its reply in the reply to EXEC. */
  readonly index: number;
  readonly args: CommandArgs;
  /** Set if the command has run at EXEC, because later commands may change what it describes. */
  reply?: Bytes;
}

export class Transaction {
  /** Undefined after an error, which makes EXEC fail. */
  unit: PendingUnit | undefined = new PendingUnit(true);
  locals: QueuedLocal[] = [];
  /** The argument of the last SELECT. */
  selected: Bytes | undefined;
  /** Why the transaction was aborted, if no queued command's error has told the client. */
  abortReason: Bytes | undefined;
  #argumentCount = 0;
  #limitedCount = 0;

  get heldBytes(): number {
    return this.unit?.heldBytes ?? 0;
  }

  /**
   * Queues a command for the leader or, if `command` is undefined, for this node to run itself.
   * Returns the error text if it cannot be queued.
   */
  queue(
    command: Command | undefined,
    args: CommandArgs,
    inputBytes: number,
    port: PortState,
  ): Bytes | undefined {
    const { unit } = this;
    if (unit === undefined) return undefined;
    if (command !== undefined) unit.add(command, args, port.scripts);
    else if (!this.#admitLocal(args)) return TOO_MANY_LOCALS;
    else this.locals.push({ index: unit.commands.length + this.locals.length, args });
    if (command?.name === 'select') this.selected = args[1];
    this.#argumentCount += args.length;
    // Short arguments take more memory on the heap than in the input.
    unit.heldBytes += Math.max(inputBytes, (args.length + 1) * ARGUMENT_HEAP_BYTES);
    const heldBytesMax = 3 * port.requestBytesMax + port.limits.transactionBytesMax;
    const hasTooMany = this.#argumentCount > argumentsMaxFor(port.requestBytesMax);
    if (hasTooMany || unit.bytes > port.requestBytesMax) return tooLarge('transaction', port);
    if (unit.heldBytes > heldBytesMax) return tooLarge('transaction', port, heldBytesMax);
    return undefined;
  }

  #admitLocal(args: CommandArgs): boolean {
    if (countsSubscribers(args)) return true;
    const isRepeatedList = isList(args) && this.locals.some((local) => isList(local.args));
    return ++this.#limitedCount <= LOCALS_MAX && !isRepeatedList;
  }

  abort(reason?: Bytes): void {
    if (this.unit !== undefined) this.abortReason = reason;
    this.unit = undefined;
    this.locals = [];
  }
}

/**
 * Maximum commands per transaction that this node runs itself. These commands run without yielding
 * to the event loop.
 */
const LOCALS_MAX = 16;
const TOO_MANY_LOCALS = `ERR a transaction may have ${LOCALS_MAX} connection commands and one LIST`;

/** A transaction may have only one CLIENT LIST, whose cost grows with the number of connections. */
function isList(args: CommandArgs): boolean {
  return /^list$/i.test(args[1] ?? '');
}

/** PUBSUB NUMSUB needs no limit: pub/sub yields, and the reply is as small as the input. */
function countsSubscribers([name = '', subcommand = '']: CommandArgs): boolean {
  return /^pubsub$/i.test(name) && /^(shard)?numsub$/i.test(subcommand);
}

export class Watches {
  /**
   * The token that the first WATCH of each key returned, by database and key. The leader uses it to
   * detect a change.
   */
  readonly #tokens = new Map<Bytes, Bytes>();
  firstKey: Bytes | undefined;
  /** The error of a WATCH that has failed, so that the transaction must not run. */
  error: Bytes | undefined;
  bytes = 0;

  get tokens(): readonly Bytes[] {
    return [...this.#tokens.values()];
  }

  get count(): number {
    return this.#tokens.size;
  }

  /** Pass copies of `key` and `token`: a slice would keep its whole input buffer in memory. */
  add(database: number, key: Bytes, token: Bytes): void {
    const name = `${database} ${key}`;
    if (this.#tokens.has(name)) return;
    this.#tokens.set(name, token);
    this.firstKey ??= key;
    this.bytes += bytesOf([token]);
  }
}

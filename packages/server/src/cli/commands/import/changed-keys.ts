/** Collects the keys that the commands of a replication stream change. */
import { type Bytes, type CommandArgs, DATABASE_COUNT, detached } from '@cashe/codec';
import { keysOf, resolveCommand } from '@cashe/commands';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { KeyEdits } from './key-edits.js';

/** Below the capacity of a Set. */
const KEYS_MAX = 10_000_000;
const WITHOUT_KEYS = /^(PING|REPLCONF|MULTI|EXEC|S?PUBLISH|SCRIPT|CLUSTER)$/;

export interface Changes {
  readonly keys: Map<number, Set<Bytes>>;
  /** The databases that were flushed or swapped. */
  readonly replaced: Set<number>;
  count: number;
  hasLibraries: boolean;
  /** Whether a command was no deletion. A source without clients still deletes expired keys. */
  hasWrites: boolean;
}

const noChanges = (): Changes => ({
  keys: new Map(),
  replaced: new Set(),
  count: 0,
  hasLibraries: false,
  hasWrites: false,
});

export class ChangedKeys {
  readonly edits: KeyEdits = new KeyEdits();
  readonly #only: number | undefined;
  readonly #findKeys: (args: readonly Bytes[]) => Promise<readonly Bytes[]>;
  #changes = noChanges();
  #database = 0;

  /** `only` selects one database. `findKeys` is for the commands that Cashe does not know. */
  constructor(
    only: number | undefined,
    findKeys: (args: readonly Bytes[]) => Promise<readonly Bytes[]>,
  ) {
    this.#only = only;
    this.#findKeys = findKeys;
  }

  take(): Changes {
    const changes = this.#changes;
    this.#changes = noChanges();
    return changes;
  }

  /** `offset` is where the command starts. Throws a CommandError if its keys cannot be known. */
  add(received: CommandArgs, offset: number): Promise<void> | undefined {
    const name = received[0]?.toUpperCase() ?? '';
    const args = [name, ...received.slice(1)];
    const database = this.#database;
    if (name === 'SELECT') this.#database = Number(args[1]);
    else if (name === 'FUNCTION') this.#changes.hasLibraries = true;
    else if (name === 'FLUSHDB') this.#replace([database]);
    else if (name === 'FLUSHALL') this.#replace(Array(DATABASE_COUNT).keys());
    else if (name === 'SWAPDB') this.#replace(args.slice(1).map(Number));
    else if (/^(FLUSH|EVAL)/.test(name)) {
      throw new CommandError(exitCodes.refused, `the source ran ${name}, which cannot be followed`);
    } else if (name === 'COPY') {
      const option = args.findLastIndex((word) => /^db$/i.test(word));
      this.#mark(option > 2 ? Number(args[option + 1]) : database, args.slice(2, 3), args, offset);
    } else if (!WITHOUT_KEYS.test(name)) {
      const command = resolveCommand(args);
      if (typeof command === 'string')
        return this.#findKeys(args).then((keys) => this.#mark(database, keys, args, offset));
      // The other keys of such a command are only read.
      const keys = name.endsWith('STORE') ? args.slice(1, 2) : keysOf(command, args);
      this.#mark(database, keys, args, offset);
      if (name === 'MOVE') this.#mark(Number(args[2]), keys, args, offset);
    }
    return undefined;
  }

  #replace(databases: Iterable<number>): void {
    for (const database of databases) {
      if (!this.#follows(database)) continue;
      this.#changes.replaced.add(database);
      this.#changes.hasWrites = true;
    }
  }

  #follows(database: number): boolean {
    return database === (this.#only ?? database);
  }

  #mark(database: number, keys: readonly Bytes[], args: CommandArgs, offset: number): void {
    if (!this.#follows(database)) return;
    const changes = this.#changes;
    const marked = changes.keys.get(database) ?? new Set();
    changes.keys.set(database, marked);
    changes.hasWrites ||= !/^(DEL|UNLINK|HDEL)$/.test(args[0]!);
    for (const key of new Set(keys)) {
      this.edits.add(database, key, args, offset);
      if (marked.has(key)) continue;
      marked.add(detached(key));
      if (++changes.count <= KEYS_MAX) continue;
      throw new CommandError(
        exitCodes.unavailable,
        `over ${KEYS_MAX} changed keys wait to be copied`,
      );
    }
  }
}

/** Collects the keys that the commands of a replication stream change. */
import { type Bytes, type CommandArgs, DATABASE_COUNT, detached } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import { keysOf, resolveCommand } from '@cashe/commands';
import { KeyEdits } from './key-edits.js';

/** Beyond this many changed keys, all keys are copied. It is below the capacity of a Set. */
const KEYS_MAX = 10_000_000;
const WITHOUT_KEYS = /^(PING|REPLCONF|MULTI|EXEC|S?PUBLISH|SCRIPT|CLUSTER)$/;
const FLUSHES = /^(FLUSHALL|SFLUSH|TRIMSLOTS|CLUSTER FLUSHSLOT)\b/i;

interface Changes {
  readonly keys: Map<number, Set<Bytes>>;
  /** The databases that have lost keys which no command has named. */
  readonly flushed: Set<number>;
  /** The databases in which any key may have changed; they count as flushed too. */
  readonly replaced: Set<number>;
  /** The stream has skipped writes, so all databases count as replaced. */
  hasGap: boolean;
  count: number;
  hasExtras: boolean;
}

const noChanges = (): Changes => ({
  keys: new Map(),
  flushed: new Set(),
  replaced: new Set(),
  count: 0,
  hasGap: false,
  hasExtras: false,
});

export class ChangedKeys {
  readonly edits: KeyEdits = new KeyEdits();
  /** When the last write arrived. Deletions do not count, because keys also expire. */
  writtenAtMs: number = Number.NEGATIVE_INFINITY;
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

  get count(): number {
    return this.#changes.count;
  }

  /** Drops the collected changes, because everything must be copied. */
  restart(): void {
    this.#changes = { ...noChanges(), hasGap: true };
    this.edits.stopAll();
    this.writtenAtMs = performance.now();
  }

  take(): Changes {
    const changes = this.#changes;
    this.#changes = noChanges();
    return changes;
  }

  /** `offset` is where the command starts. Throws a CommandError if its keys cannot be known. */
  add(received: CommandArgs, offset: number): Promise<void> | undefined {
    const name = received[0]?.toUpperCase().replace(/-ASKING$/, '') ?? '';
    const args = [name, ...received.slice(1)];
    const database = this.#database;
    if (name === 'SELECT') this.#database = Number(args[1]);
    else if (name === 'FUNCTION' || name.startsWith('FT.')) {
      this.#changes.hasExtras = true;
      this.writtenAtMs = performance.now();
    } else if (name === 'FLUSHDB') this.#flush([database]);
    else if (FLUSHES.test(name === 'CLUSTER' ? args.join(' ') : name))
      this.#flush(Array(DATABASE_COUNT).keys());
    else if (name === 'SWAPDB') this.#flush(args.slice(1).map(Number), true);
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

  #flush(databases: Iterable<number>, isReplaced = false): void {
    for (const database of databases) {
      if (!this.#follows(database)) continue;
      this.#changes.flushed.add(database);
      if (isReplaced) this.#changes.replaced.add(database);
      this.edits.stopAll(database);
      this.writtenAtMs = performance.now();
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
    if (!/^(DEL|UNLINK|HDEL)$/.test(args[0]!)) this.writtenAtMs = performance.now();
    for (const key of new Set(keys)) {
      this.edits.add(database, key, args, offset);
      if (marked.has(key)) continue;
      marked.add(detached(key));
      changes.count += 1;
    }
    if (changes.count > KEYS_MAX) this.restart();
  }
}

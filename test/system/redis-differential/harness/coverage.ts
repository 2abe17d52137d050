/** Counts how often each collection command has met a packed collection, and how often a tree. */
import { type Bytes, type CommandArgs, valueTypes } from '@cashe/codec';
import { type Command, commands, keysOf, resolveCommand } from '@cashe/commands';
import type { StoreServer } from './store-server.js';

/** A case counts as covered once it has occurred this often. */
const OCCURRENCES_MIN = 5;
const FORMS = ['packed', 'tree'] as const;
const CROSSINGS = ['packed to tree', 'tree to packed'] as const;
const collectionTypes: readonly string[] = valueTypes.filter((type) => type !== 'string');

function typeOf({ group }: Command): string {
  return group === 'sorted-set' ? 'zset' : group;
}

export class Coverage {
  readonly #counts = new Map<string, number>();

  /** Calls `run`, which runs only this command and returns its reply. Errors do not count. */
  observe(server: StoreServer, args: CommandArgs, run: () => Bytes): Bytes {
    const command = resolveCommand(args);
    if (typeof command === 'string') return run();
    const keys = keysOf(command, args);
    const before = keys.map((key) => server.collectionAt(key));
    const reply = run();
    if (/^(\*1\r\n)?-/.test(reply)) return reply;
    for (const [at, old] of before.entries()) {
      if (old?.type !== typeOf(command)) continue;
      this.#count(`${command.name}: ${old.form}`);
      const now = server.collectionAt(keys[at]!);
      if (now?.type === old.type) this.#count(`${old.type}: ${old.form} to ${now.form}`);
    }
    return reply;
  }

  /** Lists the cases that are not covered, for all collection commands of the command table. */
  gaps(): string[] {
    const wanted = [
      ...commands
        .filter((command) => collectionTypes.includes(typeOf(command)))
        .flatMap(({ name }) => FORMS.map((form) => `${name}: ${form}`)),
      ...collectionTypes.flatMap((type) => CROSSINGS.map((crossing) => `${type}: ${crossing}`)),
    ];
    return wanted.filter((name) => (this.#counts.get(name) ?? 0) < OCCURRENCES_MIN);
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }
}

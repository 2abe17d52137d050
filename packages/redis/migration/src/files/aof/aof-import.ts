/**
 * Replays an AOF in this process, and copies the resulting keys. A replay in the cluster would
 * flush or build on keys that it already has, and would expire keys that later commands keep.
 */
import {
  type Bytes,
  DATABASE_COUNT,
  errorTextOf,
  listOf,
  type Reply,
  unitOf,
  VALUE_BYTES_MAX_LIMIT,
} from '@cashe/codec';
import { openPayload, RdbError, type RdbReader, readRdbFile } from '@cashe/commands';
import { ScratchKeys } from '@cashe/store';
import {
  type Copier,
  type ImportSource,
  libraryNameOf,
  NO_SUCH_DATABASE,
  reasonOf,
} from '../../copier.js';
import { runLocally } from '../../destination/local-commands.js';
import type { ImportReport } from '../../import-report.js';
import { copyDatabase } from '../../key-copies.js';
import { commandsOf, Skip } from '../../page.js';
import { type Readable, RedisError } from '../../source/redis-source.js';
import { ONE_PRIMARY } from '../rdb-import.js';
import type { RdbInput } from '../rdb-input.js';
import { checkedParts, type KeyRecord, pagesOf } from '../rdb-pages.js';
import { readCommand } from './aof-files.js';
import { keyForms } from './key-forms.js';
import type { Form } from './replay.js';
import { streamForms } from './stream-forms.js';

const FORMS: ReadonlyMap<string, Form> = new Map(Object.entries({ ...keyForms, ...streamForms }));

export class AofImport implements ImportSource {
  readonly #keys = new ScratchKeys();
  readonly #libraries = new Map<Bytes, Bytes>();
  readonly #report: ImportReport;
  /** A failure is reported once, however often the command repeats. */
  readonly #reported = new Set<string>();
  #database = 0;

  constructor(report: ImportReport) {
    this.#report = report;
  }

  /** Like Redis, accepts a last file that a crash has cut short. */
  load(input: RdbInput, isLast: boolean): Promise<void> {
    return input.read(true, async (reader) => {
      if (/^[^*#]/.test(input.chunks()())) this.#loadRdb(reader, input.size);
      this.#database = 0;
      try {
        this.#replay(reader, input.size);
      } catch (error) {
        if (!(isLast && error instanceof RdbError && error.message === 'is truncated')) throw error;
        this.#report.leftOut(`the last command or transaction of ${input.name}: it is cut short`);
      }
    });
  }

  async copyTo(copier: Copier): Promise<void> {
    const databases = Array.from({ length: DATABASE_COUNT }, (_, database) => database);
    copier.expect(this.#keys.bytes, 0);
    for (const database of databases) copier.expect(0, Number(this.#run(['DBSIZE'], database)));
    for (const database of databases)
      await copyDatabase(this.#readable(database), copier, database);
    for (const code of this.#libraries.values()) await copier.copyLibrary(code);
  }

  close(): void {}

  #loadRdb(reader: RdbReader, size: number): void {
    let oversized = 0;
    for (const record of readRdbFile(reader, true)) {
      if (record.kind === 'key') {
        this.#loadKey(record, reader, reader.oversizedCount > oversized);
        for (const _ of record.parts);
      } else if (record.kind === 'library')
        this.#libraries.set(libraryNameOf(record.code), record.code);
      else if (record.kind === 'lost') this.#report.leftOut(record.what);
      else if (record.kind === 'slot') this.#report.notes.add(ONE_PRIMARY);
      oversized = reader.oversizedCount;
      this.#report.checked(reader.offset / size);
    }
  }

  #loadKey(record: KeyRecord, reader: RdbReader, isNameOversized: boolean): void {
    const { database, key, expiresAtMs } = record;
    if (database >= DATABASE_COUNT) {
      this.#report.skipped(database, key, NO_SUCH_DATABASE);
      return;
    }
    try {
      const parts = checkedParts(record, reader, isNameOversized);
      for (const page of pagesOf(parts, (reason) => this.#lose(database, key, reason))) {
        for (const args of commandsOf(page, key, 0)) {
          const error = errorTextOf(this.#run(args, database));
          if (error !== undefined) throw new Skip(error);
        }
      }
      if (expiresAtMs !== undefined) this.#run(['PEXPIREAT', key, String(expiresAtMs)], database);
    } catch (error) {
      this.#report.skipped(database, key, reasonOf(error));
      this.#run(['DEL', key], database);
    }
  }

  #replay(reader: RdbReader, size: number): void {
    let transaction: Bytes[][] | undefined;
    while (transaction !== undefined || !reader.isAtEnd()) {
      const args = readCommand(reader);
      if (args === undefined) continue;
      const name = args[0]!.toUpperCase();
      if (name === 'MULTI') transaction = [];
      else if (name === 'EXEC') {
        for (const queued of transaction ?? []) this.#apply(queued);
        transaction = undefined;
      } else if (transaction === undefined) this.#apply(args);
      else transaction.push(args);
      this.#report.checked(reader.offset / size);
    }
  }

  #apply(args: readonly Bytes[]): void {
    const [name, key = '', database] = [args[0]!.toUpperCase(), args[1], this.#database];
    if (name === 'SELECT') this.#database = Number(key);
    else if (name === 'FUNCTION') this.#applyFunction(key.toUpperCase(), args.slice(2));
    else if (name === 'FLUSHALL') this.#run(args, 0);
    else if (!(database < DATABASE_COUNT))
      this.#leaveOut(`database ${database}: ${NO_SUCH_DATABASE}`);
    else if (name !== 'SCRIPT') this.#applyToKeys([name, ...args.slice(1)], database);
  }

  #applyToKeys(args: readonly Bytes[], database: number): void {
    const name = args[0]!;
    const lose = (reason: string): void =>
      this.#lose(database, args[/^(XGROUP|BITOP)$/.test(name) ? 2 : 1] ?? '', reason);
    const runAll = (command: readonly Bytes[]): Reply => this.#checked(command, database);
    try {
      const form = FORMS.get(name);
      if (form === undefined) runAll(args);
      else form({ run: (...command) => runAll(command), runAll, lose }, args);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (/^(EVAL|SWAPDB)/.test(name)) this.#leaveOut(`the effects of ${name} commands`);
      else if (/unknown command/.test(error.message)) lose(`${name} is not supported`);
      else lose(`${name} failed: ${error.message}`);
    }
  }

  #applyFunction(action: Bytes, args: readonly Bytes[]): void {
    const last = args.at(-1) ?? '';
    if (action === 'FLUSH' || (action === 'RESTORE' && /^flush$/i.test(last)))
      this.#libraries.clear();
    if (action === 'DELETE') this.#libraries.delete(last);
    const codes =
      action === 'LOAD' ? [last] : action === 'RESTORE' ? librariesIn(args[0] ?? '') : [];
    if (codes === undefined) this.#leaveOut('the libraries of a FUNCTION RESTORE: it is damaged');
    for (const code of codes ?? []) this.#libraries.set(libraryNameOf(code), code);
  }

  #lose(database: number, key: Bytes, reason: string): void {
    if (this.#isNew(`${database} ${reason} ${key}`)) this.#report.incomplete(database, key, reason);
  }

  #leaveOut(what: string): void {
    if (this.#isNew(what)) this.#report.leftOut(what);
  }

  #isNew(failure: string): boolean {
    return this.#reported.size < this.#reported.add(failure).size;
  }

  /** Only stream commands see the real time, for deliveries. To the others, no TTL has ended. */
  #run(args: readonly Bytes[], database: number): Reply {
    return runLocally(this.#keys, unitOf(args), database, /^x/i.test(args[0]!) ? Date.now() : 0);
  }

  #checked(args: readonly Bytes[], database: number): Reply {
    const reply = this.#run(args, database);
    const error = errorTextOf(reply);
    if (error !== undefined) throw new RedisError(error);
    return reply;
  }

  #readable(database: number): Readable {
    return {
      callIfKnown: async (...args) =>
        args[0] === 'HPTTL' ? listOf(this.#run(args, database)).map(realTtl) : undefined,
      call: async (...args) => {
        const reply = this.#checked(args, database);
        return args[0] === 'PTTL' ? realTtl(reply) : reply;
      },
    };
  }
}

/** Reads the payload of FUNCTION DUMP, in which one byte precedes each library. */
function librariesIn(payload: Bytes): Bytes[] | undefined {
  const limits = { charge: () => undefined, valueBytesMax: VALUE_BYTES_MAX_LIMIT };
  const reader = openPayload(limits, payload)?.reader;
  if (reader === undefined) return undefined;
  const codes: Bytes[] = [];
  while (!reader.isAtEnd()) {
    reader.byte();
    codes.push(reader.string());
  }
  return codes;
}

/** Converts a TTL that counts from the Unix time 0 into one that counts from now. */
function realTtl(reply: Reply): Reply {
  if (Number(reply) < 0) return reply;
  const leftMs = Number(reply) - Date.now();
  return leftMs > 0 ? leftMs : -2;
}

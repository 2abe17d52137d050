/** Writes the messages of a backup as an RDB file, and records what that format cannot hold. */
import { type Bytes, binaryOf, binaryOfText, withoutHiddenTag } from '@cashe/codec';
import {
  Crc64,
  isRdbType,
  RDB_END,
  RdbKeyEncoder,
  type RdbTarget,
  rdbDatabase,
  rdbHeader,
  rdbLibrary,
} from '@cashe/commands';
import {
  type BackupEntries,
  type BackupEntry,
  type BackupPart,
  BackupResponse,
} from '@cashe/proto';

const CHUNK_BYTES = 1024 * 1024;
/** For each reason, keys beyond this many are counted but not listed. */
const LISTED_MAX = 10;
const NO_TAGS = 'exported without their tags, which Redis does not have';
const NO_LOCKS = 'locks exported as plain strings';
const NO_LIBRARIES = 'function libraries left out, because they need Redis 7.0';
const NO_FIELD_TTLS = 'hashes exported without the TTLs of their fields, which need Redis 7.4';
const NO_ENTRIES =
  'streams exported without the entries that have a field or value of 16378 or 2097146 bytes, ' +
  'which would crash some releases of Redis and Valkey';

/** Names a key in the list of losses. */
type PlaceOf = (database: number, key: Bytes) => string;

interface Loss {
  readonly count: number;
  readonly places: readonly string[];
}

/** A key whose last part has not arrived. */
interface OpenKey {
  readonly encoder: RdbKeyEncoder;
  readonly streamState: readonly Bytes[];
  /** Where its count of items is in the file. */
  readonly countPosition: number;
}

export class RdbExport {
  /** Whether the file has field TTLs, so that it suits either Redis or Valkey but not both. */
  hasFieldTtls = false;
  readonly #file: ExportFile;
  readonly #target: RdbTarget;
  readonly #placeOf: PlaceOf;
  #losses = new Map<string, Loss>();
  /** The code of each library, by name. Several shards may send the same one. */
  #libraries = new Map<Bytes, Bytes>();
  #database: number | undefined;
  #savedAtMs = 0;
  #open: OpenKey | undefined;
  /** The strings of a message wait for the end of a key that an earlier message began. */
  #waiting: (readonly BackupEntry[])[] = [];
  #unwritten: Bytes = '';
  /** The final counts of the keys that start in `#unwritten`. */
  readonly #counts: [position: number, count: Bytes][] = [];

  constructor(file: ExportFile, target: RdbTarget, placeOf: PlaceOf) {
    this.#placeOf = placeOf;
    this.#file = file;
    this.#target = target;
  }

  start(): Promise<void> {
    return this.#write(rdbHeader(this.#target, false));
  }

  async add(message: Uint8Array): Promise<void> {
    const { part } = BackupResponse.decode(message);
    if (part?.$case === 'start') this.#savedAtMs = part.value.timeMs;
    if (part?.$case === 'entries') await this.#addEntries(part.value);
  }

  mark(): () => Promise<void> {
    const [{ bytes }, losses, libraries] = [this.#file, [...this.#losses], [...this.#libraries]];
    return () => {
      [this.#losses, this.#libraries] = [new Map(losses), new Map(libraries)];
      [this.#database, this.#open, this.#waiting] = [undefined, undefined, []];
      return this.#file.truncate(bytes);
    };
  }

  /** Counts are written after their items, so the checksum needs a pass of its own. */
  async finish(): Promise<void> {
    for (const [name, code] of this.#libraries) {
      if (this.#target === 'redis-5') this.#lose(NO_LIBRARIES, () => name);
      else await this.#write(rdbLibrary(code));
    }
    await this.#write(RDB_END);
    await this.#file.overwrite(Buffer.from(rdbHeader(this.#target, this.hasFieldTtls)), 0);
    const [crc, buffer] = [new Crc64(), Buffer.allocUnsafe(CHUNK_BYTES)];
    for (let at = 0, count = 1; count > 0; at += count) {
      count = await this.#file.read(buffer, at);
      crc.update(buffer.toString('latin1', 0, count));
    }
    await this.#write(crc.digest());
  }

  /** Whether data is missing, rather than only properties of keys. */
  get lacksEntries(): boolean {
    return this.#losses.has(NO_ENTRIES);
  }

  /** Describes what the file lacks. */
  losses(): string[] {
    return [...this.#losses].flatMap(([reason, { count, places }]) => [
      `${count} ${reason}`,
      ...places.map((place) => `  ${place}`),
      ...(count > places.length ? ['  ...'] : []),
    ]);
  }

  async #addEntries({ entries, parts }: BackupEntries): Promise<void> {
    this.#waiting.push(entries);
    this.#addStrings();
    for (const part of parts) {
      await this.#addPart(part);
      this.#addStrings();
    }
    await this.#write('');
  }

  #addStrings(): void {
    if (this.#open !== undefined || this.#waiting.length === 0) return;
    for (const { key, value, ttlMs, tags, lock } of this.#waiting.splice(0).flat()) {
      const name = binaryOfText(key);
      const { encoder } = this.#begin('string', 0, name, ttlMs, tags?.names ?? []);
      this.#unwritten += encoder.encode([[binaryOf(value)]]);
      if (lock) this.#lose(NO_LOCKS, () => this.#placeOf(0, name));
    }
  }

  async #addPart(part: BackupPart): Promise<void> {
    const { type, database } = part;
    const key = binaryOf(part.key);
    const items = part.items.map(({ fields }) => fields.map((field) => binaryOf(field)));
    if (type === 'function') {
      this.#libraries.set(key, items[0]?.[0] ?? '');
      return;
    }
    // All fields of a hash may have expired.
    if (type === 'hash-ttls' && this.#open === undefined && items.length === 0) return;
    this.#open ??= {
      ...this.#begin(
        type === 'stream-groups' ? 'stream' : type,
        database,
        key,
        part.ttlMs,
        part.tags,
      ),
      streamState: part.streamState.map((field) => binaryOf(field)),
    };
    const { encoder, streamState, countPosition } = this.#open;
    if (type === 'stream-groups') encoder.addGroups(items);
    else this.#unwritten += encoder.encode(items);
    if (!part.isLast) return;
    this.#open = undefined;
    this.#unwritten += encoder.end(streamState);
    if (encoder.omitted > 0) this.#lose(NO_ENTRIES, () => this.#placeOf(database, key));
    if (countPosition < this.#file.bytes) {
      await this.#file.overwrite(Buffer.from(encoder.count, 'latin1'), countPosition);
    } else this.#counts.push([countPosition, encoder.count]);
  }

  #begin(
    type: string,
    database: number,
    key: Bytes,
    ttlMs: number | undefined,
    tags: readonly string[],
  ): Omit<OpenKey, 'streamState'> {
    if (!isRdbType(type)) {
      throw new Error(`the type ${type} is from a newer release; upgrade cashe`);
    }
    if (withoutHiddenTag(tags).length > 0) this.#lose(NO_TAGS, () => this.#placeOf(database, key));
    if (database !== this.#database) this.#unwritten += rdbDatabase(database);
    this.#database = database;
    const encoder = new RdbKeyEncoder(type, key, ttlMs, this.#savedAtMs, this.#target);
    if (encoder.hasFieldTtls) this.hasFieldTtls = true;
    else if (type === 'hash-ttls') this.#lose(NO_FIELD_TTLS, () => this.#placeOf(database, key));
    this.#unwritten += encoder.head;
    const countPosition = this.#file.bytes + this.#unwritten.length;
    this.#unwritten += encoder.count;
    return { encoder, countPosition };
  }

  #write(last: Bytes): Promise<void> {
    const buffer = Buffer.from(this.#unwritten + last, 'latin1');
    for (const [position, count] of this.#counts.splice(0)) {
      buffer.write(count, position - this.#file.bytes, 'latin1');
    }
    this.#unwritten = '';
    return this.#file.append(buffer);
  }

  #lose(reason: string, place: () => string): void {
    const { count, places } = this.#losses.get(reason) ?? { count: 0, places: [] };
    const listed = places.length < LISTED_MAX ? [...places, place()] : places;
    this.#losses.set(reason, { count: count + 1, places: listed });
  }
}

export interface ExportFile {
  /** The current size. */
  readonly bytes: number;
  append(bytes: Uint8Array): Promise<void>;
  overwrite(bytes: Uint8Array, position: number): Promise<void>;
  /** Resolves to the number of bytes read. */
  read(buffer: Uint8Array, position: number): Promise<number>;
  truncate(bytes: number): Promise<void>;
}

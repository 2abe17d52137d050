/** Reads an RDB file as a series of records, in memory that does not grow with the file. */
import type { Bytes } from '@cashe/codec';
import { uintAt } from './integers.js';
import { type RdbPart, VALKEY_VERSION_MIN } from './parts.js';
import { readValue, skipModuleData, skipModuleValues } from './read-value.js';
import { damaged, RdbError, type RdbReader, tooOld } from './reader.js';

export type RdbRecord =
  | {
      readonly kind: 'key';
      readonly database: number;
      readonly key: Bytes;
      /** A Unix time. */
      readonly expiresAtMs: number | undefined;
      /** Valid until the next record is read, which skips the parts that are left. */
      readonly parts: Iterable<RdbPart>;
    }
  | { readonly kind: 'library'; readonly code: Bytes }
  /** Something other than a key that Cashe cannot hold. */
  | { readonly kind: 'lost'; readonly what: string }
  /** The file is from one node of a Redis Cluster. Older releases do not record that. */
  | { readonly kind: 'slot' }
  /** The file is the start of an AOF, whose commands change its keys. */
  | { readonly kind: 'aof' };

/** The first bytes of the records that are not keys. */
export const Opcode = {
  /** In Valkey's own versions, a slot migration into the server. */
  KEY_METADATA: 243,
  SLOT_INFO: 244,
  FUNCTION: 245,
  FUNCTION_PRERELEASE: 246,
  MODULE_DATA: 247,
  IDLE_TIME: 248,
  FREQUENCY: 249,
  PROPERTY: 250,
  DATABASE_SIZE: 251,
  EXPIRY_MS: 252,
  EXPIRY_SECONDS: 253,
  DATABASE: 254,
  END: 255,
} as const;

const HEADER_BYTES = 9;
/** The versions of Redis 8.8 and Valkey 9.1. */
const [REDIS_VERSION_MAX, VALKEY_VERSION_MAX] = [14, 80];
const CHECKSUM_VERSION_MIN = 5;
/** What a server with `rdbchecksum no` writes. */
const NO_CHECKSUM = '\0'.repeat(8);

/** Returns undefined unless `head` is the start of an RDB file. */
function rdbVersionOf(head: Bytes): number | undefined {
  const [, redis, valkey] = /^(?:REDIS(\d{4})|VALKEY(\d{3}))/.exec(head) ?? [];
  return (redis ?? valkey) === undefined ? undefined : Number(redis ?? valkey);
}

/**
 * Throws an RdbError. With `verifies`, which the reader needs too, it checks the checksum.
 * It leaves the reader after the RDB data, where the commands of an AOF may follow.
 */
export function* readRdbFile(reader: RdbReader, verifies: boolean): Generator<RdbRecord, void> {
  let head = '';
  while (head.length < HEADER_BYTES && !reader.isAtEnd()) head += reader.bytes(1);
  const version = rdbVersionOf(head);
  if (version === undefined) throw new RdbError('is not an RDB file of Redis or Valkey');
  yield* explained(readRecords(reader, version, verifies), version);
}

/** A newer version is read as far as possible, because most of its files have nothing new. */
function* explained<T>(items: Generator<T, void>, version: number): Generator<T, void> {
  try {
    yield* items;
  } catch (error) {
    const versionMax = version < VALKEY_VERSION_MIN ? REDIS_VERSION_MAX : VALKEY_VERSION_MAX;
    if (version <= versionMax || !(error instanceof RdbError)) throw error;
    if (!/unknown|invalid/.test(error.message)) throw error;
    throw new RdbError(
      `is too new: it has RDB version ${version}, and Cashe reads all of version ${versionMax}; ` +
        'import from the running server instead',
    );
  }
}

function* readRecords(
  reader: RdbReader,
  version: number,
  verifies: boolean,
): Generator<RdbRecord, void> {
  let hasMetadata = false;
  let database = 0;
  let expiresAtMs: number | undefined;
  for (let opcode = reader.byte(); opcode !== Opcode.END; opcode = reader.byte()) {
    switch (opcode) {
      case Opcode.DATABASE:
        database = reader.length();
        break;
      case Opcode.EXPIRY_MS:
        expiresAtMs = reader.time();
        break;
      case Opcode.EXPIRY_SECONDS:
        expiresAtMs = uintAt(reader.bytes(4), 0, 4) * 1000;
        break;
      case Opcode.IDLE_TIME:
        reader.length();
        break;
      case Opcode.FREQUENCY:
        reader.byte();
        break;
      case Opcode.PROPERTY: {
        const [name, value] = [reader.string(), reader.string()];
        if (name === 'slot-info') yield { kind: 'slot' };
        if (name === 'aof-base' && value === '1') yield { kind: 'aof' };
        break;
      }
      case Opcode.KEY_METADATA:
        if (version >= VALKEY_VERSION_MIN) yield { kind: 'lost', what: skipSlotImport(reader) };
        else hasMetadata = skipKeyMetadata(reader);
        break;
      case Opcode.FUNCTION_PRERELEASE:
        throw tooOld('a function from a prerelease of Redis 7.0');
      case Opcode.DATABASE_SIZE:
        reader.length();
        reader.length();
        break;
      case Opcode.SLOT_INFO:
        for (let left = 3; left > 0; left--) reader.length();
        yield { kind: 'slot' };
        break;
      case Opcode.FUNCTION:
        yield { kind: 'library', code: reader.string() };
        break;
      case Opcode.MODULE_DATA:
        yield { kind: 'lost', what: `the data of the module type ${skipModuleData(reader)}` };
        break;
      default: {
        const key = reader.string();
        const read = readValue(reader, opcode, version);
        const value = explained(hasMetadata ? withLostMetadata(read) : read, version);
        // Without a `return` method, a loop that ends early leaves the generator open.
        const parts = { [Symbol.iterator]: () => ({ next: () => value.next() }) };
        yield { kind: 'key', database, key, expiresAtMs, parts };
        while (!value.next().done);
        [expiresAtMs, hasMetadata] = [undefined, false];
      }
    }
  }
  if (version >= CHECKSUM_VERSION_MIN) {
    const [computed, stored] = [reader.checksum(), reader.bytes(8)];
    if (verifies && stored !== NO_CHECKSUM && stored !== computed) {
      throw damaged('its checksum does not match');
    }
  }
}

/** Modules can attach values to a key, each after a class ID. Returns whether there are any. */
function skipKeyMetadata(reader: RdbReader): boolean {
  const count = reader.length();
  for (let left = count; left > 0; left--) {
    reader.bytes(4);
    skipModuleValues(reader);
  }
  return count > 0;
}

function* withLostMetadata(parts: Iterable<RdbPart>): Generator<RdbPart, void> {
  yield* parts;
  yield { kind: 'lost', reason: "a module's metadata of a key is not supported" };
}

/** Skips the name and the slot ranges of a migration, and describes what the file lacks. */
function skipSlotImport(reader: RdbReader): string {
  reader.string();
  for (let left = 2 * reader.length(); left > 0; left--) reader.length();
  return 'the rest of the slots that were moving to this server; import their old owner last';
}

/** Reads an RDB file as a series of records, in memory that does not grow with the file. */
import type { Bytes } from '@cashe/codec';
import { uintAt } from './integers.js';
import type { RdbPart } from './parts.js';
import { readValue, skipModuleData } from './read-value.js';
import { damaged, RdbError, type RdbReader } from './reader.js';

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
  /** The file is from one node of a Redis Cluster. Only Redis 7.4 and later record that. */
  | { readonly kind: 'slot' };

/** The first bytes of the records that are not keys. */
const Opcode = {
  SLOT_INFO: 244,
  FUNCTION: 245,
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
const CHECKSUM_VERSION_MIN = 5;
/** What a server with `rdbchecksum no` writes. */
const NO_CHECKSUM = '\0'.repeat(8);

/** Returns undefined unless `head` is the start of an RDB file. */
function rdbVersionOf(head: Bytes): number | undefined {
  const [, redis, valkey] = /^(?:REDIS(\d{4})|VALKEY(\d{3}))/.exec(head) ?? [];
  return (redis ?? valkey) === undefined ? undefined : Number(redis ?? valkey);
}

/** Throws an RdbError. With `verifies`, which the reader needs too, it checks the checksum. */
export function* readRdbFile(reader: RdbReader, verifies: boolean): Generator<RdbRecord, void> {
  let head = '';
  while (head.length < HEADER_BYTES && !reader.isAtEnd()) head += reader.bytes(1);
  const version = rdbVersionOf(head);
  if (version === undefined) throw new RdbError('is not an RDB file of Redis or Valkey');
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
      case Opcode.PROPERTY:
        reader.string();
        reader.string();
        break;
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
        const value = readValue(reader, opcode, version);
        // Without a `return` method, a loop that ends early leaves the generator open.
        const parts = { [Symbol.iterator]: () => ({ next: () => value.next() }) };
        yield { kind: 'key', database, key, expiresAtMs, parts };
        while (!value.next().done);
        expiresAtMs = undefined;
      }
    }
  }
  if (version >= CHECKSUM_VERSION_MIN) {
    const [computed, stored] = [reader.checksum(), reader.bytes(8)];
    if (verifies && stored !== NO_CHECKSUM && stored !== computed) {
      throw damaged('its checksum does not match');
    }
  }
  if (!reader.isAtEnd()) {
    yield { kind: 'lost', what: 'what follows the RDB data, such as the commands of an AOF' };
  }
}

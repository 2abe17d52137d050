/**
 * The function libraries of a cluster. Every shard stores a copy of the whole table. See
 * docs/internals/commands.md#functions.
 */
import { CodecError } from '../errors.js';
import type { Bytes } from './binary.js';
import { bytesField, FieldReader, uintField } from './binary-fields.js';

export interface LibraryFunction {
  readonly name: Bytes;
  readonly description: Bytes | undefined;
  readonly flags: readonly Bytes[];
}

export interface Library {
  readonly name: Bytes;
  /** The Lua source, including its shebang line. */
  readonly code: Bytes;
  readonly functions: readonly LibraryFunction[];
}

type Found = readonly [Library, LibraryFunction];

/** An immutable version of the table. */
export class LibraryTable {
  /** Grows with every change, so a shard can tell a newer copy from an older one. */
  readonly version: number;
  readonly libraries: readonly Library[];
  readonly #byFunction = new Map<Bytes, Found>();

  constructor(version: number, libraries: readonly Library[]) {
    this.version = version;
    this.libraries = libraries;
    for (const library of libraries) {
      for (const one of library.functions) {
        this.#byFunction.set(one.name.toLowerCase(), [library, one]);
      }
    }
  }

  /** Finds a function by its name, in any case. */
  find(name: Bytes): Found | undefined {
    return this.#byFunction.get(name.toLowerCase());
  }
}

export const NO_LIBRARIES: LibraryTable = new LibraryTable(0, []);

export function encodeLibraries({ version, libraries }: LibraryTable): Bytes {
  let table = uintField(1, version);
  for (const { name, code, functions } of libraries) {
    let library = bytesField(1, name) + bytesField(2, code);
    for (const { name, description, flags } of functions) {
      const described = description === undefined ? '' : bytesField(2, description);
      const flagged = flags.map((flag) => bytesField(3, flag)).join('');
      library += bytesField(3, bytesField(1, name) + described + flagged);
    }
    table += bytesField(2, library);
  }
  return table;
}

/** Throws a CodecError if the table is malformed. */
export function decodeLibraries(encoded: Bytes): LibraryTable {
  const reader = new FieldReader(encoded);
  const libraries: Library[] = [];
  let version = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) version = reader.uint();
    else if (tag === 0x12) libraries.push(libraryOf(reader.bytes()));
    else throw malformed();
  }
  return new LibraryTable(version, libraries);
}

function libraryOf(encoded: Bytes): Library {
  const [name, code, functions] = fieldsOf(encoded);
  if (name === undefined || code === undefined) throw malformed();
  return { name, code, functions: functions.map(functionOf) };
}

function functionOf(encoded: Bytes): LibraryFunction {
  const [name, description, flags] = fieldsOf(encoded);
  if (name === undefined) throw malformed();
  return { name, description, flags };
}

/** A library and a function both have two single fields of bytes, and a repeated one. */
function fieldsOf(encoded: Bytes): [Bytes | undefined, Bytes | undefined, Bytes[]] {
  const reader = new FieldReader(encoded);
  const fields: [Bytes | undefined, Bytes | undefined, Bytes[]] = [undefined, undefined, []];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) fields[0] = reader.bytes();
    else if (tag === 0x12) fields[1] = reader.bytes();
    else if (tag === 0x1a) fields[2].push(reader.bytes());
    else throw malformed();
  }
  return fields;
}

function malformed(): CodecError {
  return new CodecError('the table of function libraries is malformed');
}

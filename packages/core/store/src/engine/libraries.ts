/** A shard's copy of the function libraries. It is not a key, so nothing flushes or evicts it. */
import { encodeLibraries, type LibraryTable, NO_LIBRARIES } from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';

export class Libraries {
  table: LibraryTable = NO_LIBRARIES;
  /** Undefined until a library has been loaded, so that older releases compute the same digest. */
  hash: Hash64 | undefined = undefined;

  /** Ignores a table that is not newer. */
  adopt(table: LibraryTable): void {
    if (table.version <= this.table.version) return;
    this.table = table;
    this.hash = new Hash64();
    this.hash.start(table.version);
    this.hash.text(encodeLibraries(table));
    this.hash.finish();
  }
}

/**
 * Numbers tags by name and holds their fields. A group can have more tags than a `Map` or the
 * JavaScript heap can hold, so each is stored like a key: as a record, an item with its name and an
 * entry in a hash index.
 */
import { isFunctionTag, textAt, writeUtf8 } from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';
import { KeyIndex } from './key-index.js';
import { Pages } from './pages.js';
import { Counter, NONE, Records, Word } from './records.js';

/** A tag's 48-bit fields, which start as 0. */
export const TagField: Readonly<Record<'first' | 'last' | 'invalidBefore', Counter>> = {
  /** The ends of its list of links. */
  first: Counter.stamp,
  last: Counter.version,
  /** Records with this tag and a lower revision are deleted; 0 if there are none. */
  invalidBefore: Counter.revision,
};

/** Far more cached functions than applications have, and few enough to list in one response. */
const FUNCTIONS_MAX = 16_384;

export class TagTable {
  /** The tags of cached functions, which a clear must find by their prefix. */
  readonly functions: Set<number> = new Set();
  /** Indexed by tag. The content words hold the digest of the name. */
  readonly fields: Records = new Records();
  private readonly names: Pages = new Pages(this.fields);
  private readonly index: KeyIndex = new KeyIndex(this.names);
  private readonly seed: number;
  private readonly hash: Hash64 = new Hash64();
  /** The name that was last looked up, and its index hash. */
  private name: Uint8Array = new Uint8Array(0);
  private nameBytes = 0;
  private nameHash = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  get size(): number {
    return this.index.size;
  }

  /** Returns the tag's number, or NONE. */
  find(name: string): number {
    if (3 * name.length > this.name.length) this.name = new Uint8Array(3 * name.length);
    this.nameBytes = writeUtf8(name, this.name, 0);
    this.nameHash = this.hash.key(this.seed, this.name, 0, this.nameBytes);
    return this.index.find(this.nameHash, this.name, 0, this.nameBytes);
  }

  findOrAdd(name: string): number {
    const found = this.find(name);
    if (found !== NONE) return found;
    const { fields, hash, name: bytes, nameBytes: keyEnd } = this;
    const tag = fields.create();
    this.names.place(tag, { bytes, keyStart: 0, keyEnd, valueStart: 0, valueEnd: 0 }, hash);
    this.index.insert(this.nameHash, tag);
    if (isFunctionTag(name) && this.functions.size < FUNCTIONS_MAX) this.functions.add(tag);
    hash.start(3);
    hash.text(name);
    hash.finish();
    fields.setWord(tag, Word.contentHigh, hash.high);
    fields.setWord(tag, Word.contentLow, hash.low);
    fields.setCounter(tag, TagField.first, NONE);
    fields.setCounter(tag, TagField.invalidBefore, 0);
    return tag;
  }

  delete(tag: number): void {
    const { bytes, keyStart, keyEnd } = this.names.peek(tag);
    this.index.remove(this.hash.key(this.seed, bytes, keyStart, keyEnd), tag);
    this.functions.delete(tag);
    this.names.release(tag);
    this.fields.release(tag);
    this.names.clean(0);
  }

  nameOf(tag: number): string {
    const { bytes, keyStart, keyEnd } = this.names.peek(tag);
    return textAt(bytes, keyStart, keyEnd);
  }

  nameBytesOf(tag: number): number {
    return this.names.dataBytes(tag);
  }

  /** Returns the tag's `invalidBefore`, or 0 if there is no such tag. */
  invalidBefore(name: string): number {
    const tag = this.find(name);
    return tag === NONE ? 0 : this.fields.counter(tag, TagField.invalidBefore);
  }
}

/**
 * The destination of `cashe import --dry-run`. It runs the import's commands on a store in this
 * process, so it counts what a cluster would. It drops what it has counted, to save memory.
 */
import {
  type Bytes,
  type CommandUnit,
  EffectKind,
  NewEffect,
  type Reply,
  storedKeyOf,
  type ValueType,
} from '@cashe/codec';
import { ScratchKeys } from '@cashe/store';
import type { MemoryNeeds } from '../ports.js';
import type { Destination } from './destination.js';
import { runLocally } from './local-commands.js';

/** Beyond this size, a collection's earlier elements are counted and dropped. */
const KEPT_BYTES_MAX = 1024 * 1024;
/** The elements of a stream's consumer groups start here, after its entries. */
const AFTER_ENTRIES = '\x80';

export class DryRun implements Destination {
  readonly #keys = new ScratchKeys();
  readonly #bytesByType = new Map<ValueType, number>();
  /** What has been dropped of the large keys that are still being written. */
  readonly #droppedBytes = new Map<Bytes, number>();
  readonly #valueBytesLimit: number | undefined;
  #valueBytesMax = 0;

  constructor(valueBytesLimit?: number) {
    this.#valueBytesLimit = valueBytesLimit;
  }

  /** The memory of the keys that are still being written. */
  get unfinishedBytes(): number {
    return [...this.#droppedBytes.values()].reduce((sum, bytes) => sum + bytes, this.#keys.bytes);
  }

  async write(unit: CommandUnit, database: number, key: Bytes): Promise<Reply> {
    for (const args of unit.commands) {
      for (const { length } of args) this.#valueBytesMax = Math.max(this.#valueBytesMax, length);
    }
    const reply = runLocally(this.#keys, unit, database, 0, this.#valueBytesLimit);
    this.#shorten(storedKeyOf(database, key));
    return reply;
  }

  finish(database: number, key: Bytes): void {
    const stored = storedKeyOf(database, key);
    const droppedBytes = this.#droppedBytes.get(stored) ?? 0;
    this.#droppedBytes.delete(stored);
    const type = this.#keys.keyView().lookup(stored, false)?.type;
    if (type === undefined) return;
    const bytes = droppedBytes + this.#drop(EffectKind.DELETE, stored, 0, 0);
    this.#bytesByType.set(type, (this.#bytesByType.get(type) ?? 0) + bytes);
  }

  async loadLibrary(): Promise<undefined> {
    return undefined;
  }

  async isMissing(): Promise<boolean> {
    return false;
  }

  /** The memory that the finished keys need. */
  needs(): MemoryNeeds {
    return { bytesByType: this.#bytesByType, valueBytesMax: this.#valueBytesMax };
  }

  /**
   * Keeps only what later commands build on: a list's last position, and a stream's metadata and
   * groups. A sorted set must keep an even number of elements. A sixteenth stays, or the
   * overhead of a large collection would be counted again.
   */
  #shorten(stored: Bytes): void {
    const value = this.#keys.keyView().lookup(stored, false);
    if (value?.elements === undefined || value.dataBytes <= KEPT_BYTES_MAX) return;
    const { elements, type } = value;
    const [start, last] =
      type === 'stream' ? [1, elements.rank(AFTER_ENTRIES)] : [0, elements.size];
    const end = last - 2 * Math.ceil(last / 32);
    if (start >= end) return;
    const bytes = this.#drop(EffectKind.DELETE_ELEMENTS, stored, start, end);
    this.#droppedBytes.set(stored, (this.#droppedBytes.get(stored) ?? 0) + bytes);
  }

  /** Returns the counted bytes that the effect frees. */
  #drop(kind: EffectKind, stored: Bytes, start: number, end: number): number {
    const before = this.#keys.bytes;
    this.#keys.apply([[new NewEffect(kind, stored, '', '', start, end)]]);
    return before - this.#keys.bytes;
  }
}

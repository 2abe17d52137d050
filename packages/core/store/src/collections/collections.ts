/**
 * The B+ trees of a group's large collections. A small collection has no tree: its elements are
 * stored directly in its record's value.
 */
import { valueTypes } from '@cashe/codec';
import type { Capacity } from '../engine/capacity.js';
import type { PageMemory } from '../engine/page-memory.js';
import { RecordMap, renumberIn } from '../engine/record-map.js';
import type { ElementTree } from './element-tree.js';
import { type FrozenTree, FrozenTrees } from './frozen-trees.js';
import { LeafMemory } from './leaf-memory.js';

interface Attached {
  readonly tree: ElementTree;
  /**
   * The tree's size when it was last counted against the cache limit. It is saved here because the
   * tree is edited in place before its record is rewritten.
   */
  readonly bytes: number;
  /** The same for a list or stream, and otherwise 0. */
  readonly queueBytes: number;
  /** The fork that a snapshot has taken of this collection. */
  frozen: FrozenTree | undefined;
}

export class Collections {
  /** Every tree that is to be stored here takes its leaves from this. */
  readonly memory: LeafMemory;
  readonly frozen: FrozenTrees = new FrozenTrees();
  private readonly capacity: Capacity;
  private readonly byRecord: RecordMap<Attached> = new RecordMap();
  /**
   * The trees as they were when the snapshot in progress began. The map's key is the number of the
   * record copy that is kept for the snapshot.
   */
  private readonly preImages: RecordMap<FrozenTree> = new RecordMap();
  /** `memory.allocatedBytes` before the change that is being made. */
  private allocatedBytes = 0;

  constructor(capacity: Capacity, pageMemory?: PageMemory) {
    this.capacity = capacity;
    this.memory = new LeafMemory(pageMemory);
  }

  get size(): number {
    return this.byRecord.size;
  }

  /** Returns the record's tree, if it has one. `record` may also be a copy kept for a snapshot. */
  treeOf(record: number): ElementTree | undefined {
    if (this.size === 0 && this.preImages.size === 0) return undefined;
    return this.byRecord.get(record)?.tree ?? this.preImages.get(record)?.tree;
  }

  /** Returns the bytes that the record's tree counts against the cache limit; 0 without a tree. */
  bytesOf(record: number): number {
    return this.size === 0 ? 0 : (this.byRecord.get(record)?.bytes ?? 0);
  }

  forEach(visit: (record: number, bytes: number) => void): void {
    this.byRecord.forEach(({ bytes }, record) => {
      visit(record, bytes);
    });
  }

  /** Sets or removes the record's tree, and releases the one that it replaces. */
  replace(record: number, tree: ElementTree | undefined, type: number = 0): void {
    const bytes = tree?.elementBytes ?? 0;
    const old = this.size === 0 ? undefined : this.byRecord.get(record);
    const grownBytes = bytes - (old?.bytes ?? 0);
    const frozen = old?.frozen?.tree.size ? old.frozen : undefined;
    const { allocatedBytes } = this.memory;
    if (frozen) this.frozen.charge(frozen, allocatedBytes - this.allocatedBytes - grownBytes);
    this.allocatedBytes = allocatedBytes;
    this.capacity.treeBytes += grownBytes;
    const queueBytes = valueTypes[type] === 'list' || valueTypes[type] === 'stream' ? bytes : 0;
    this.capacity.queueBytes += queueBytes - (old?.queueBytes ?? 0);
    if (tree !== undefined) this.byRecord.set(record, { tree, bytes, queueBytes, frozen });
    else if (old !== undefined) this.byRecord.delete(record);
    if (old?.tree !== tree) old?.tree.release();
  }

  reclaim(): void {
    this.memory.reclaim();
    this.allocatedBytes = this.memory.allocatedBytes;
  }

  /** Returns the record's tree, if it has one, as a fork that the snapshot must `frozen.drop`. */
  freeze(record: number): FrozenTree | undefined {
    if (this.size === 0 && this.preImages.size === 0) return undefined;
    const live = this.byRecord.get(record);
    if (live === undefined) return this.preImages.get(record);
    live.frozen = { tree: live.tree.fork(), keptBytes: 0 };
    return live.frozen;
  }

  renumber(from: number, to: number): void {
    renumberIn(this.byRecord, from, to);
    renumberIn(this.preImages, from, to);
  }

  copyToPreImage(record: number, preImage: number): void {
    const frozen = this.freeze(record);
    if (frozen !== undefined) this.preImages.set(preImage, frozen);
  }

  forgetPreImage(preImage: number): void {
    const frozen = this.preImages.size === 0 ? undefined : this.preImages.get(preImage);
    if (frozen === undefined) return;
    this.frozen.drop(frozen);
    this.preImages.delete(preImage);
  }
}

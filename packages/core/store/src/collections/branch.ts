/**
 * The inner nodes of a collection's B+ tree. All leaves have the same depth, and no node below the
 * root is empty. Neighbours are merged when they are small, but never rebalanced.
 */
import type { Bytes } from '@cashe/codec';
import type { Layout, NewEntry } from './layout.js';
import { LEAF_BYTES_MAX, Leaf, type Owner, TreeNode } from './leaf.js';
import type { LeafMemory } from './leaf-memory.js';

export const CHILDREN_MAX = 32;
/**
 * Two neighbouring nodes are merged only if together they fill at most this fraction of a node, so
 * that the next insert does not split them again.
 */
const MERGED_PART_MAX = 3 / 4;
/**
 * The keys that separate a branch's children are on the JavaScript heap, so they are truncated to
 * this length.
 */
const SEPARATOR_BYTES_MAX = 64;

export type Node = Leaf | Branch;

export class Branch extends TreeNode {
  /** The arrays are replaced to grow, because V8 would leave room for 16 more items in each. */
  children: Node[];
  /**
   * `separators[i]` is greater than all elements of child `i`, and not greater than any element of
   * child `i + 1`. A truncated separator cannot tell on which side an element that starts with it
   * belongs.
   */
  separators: Bytes[];

  constructor(owner: Owner, children: Node[], separators: Bytes[]) {
    super(owner);
    this.children = children.slice();
    this.separators = separators.slice();
  }

  static of(
    owner: Owner,
    children: Node[],
    separators: Bytes[] = separate(owner.layout, children),
  ): Branch {
    const branch = new Branch(owner, children, separators);
    for (const child of children) branch.include(child);
    return branch;
  }

  /** Returns the index of the child that has the element or would get it. */
  route(layout: Layout, element: Bytes): number {
    const { separators } = this;
    let index = 0;
    for (let end = separators.length; index < end; ) {
      const middle = (index + end) >>> 1;
      const separator = separators[middle]!;
      const isBefore =
        separator.length === SEPARATOR_BYTES_MAX && element.startsWith(separator)
          ? layout.compare(firstLeaf(this.children[middle + 1]!).run, 0, element) > 0
          : isLess(element, separator);
      if (isBefore) end = middle;
      else index = middle + 1;
    }
    return index;
  }

  /** Sets the element. Returns the updated branch, or its two halves if it had to split. */
  put(owner: Owner, element: Bytes, entry: NewEntry): Branch | Branch[] {
    const branch = this.ownedBy(owner);
    const index = branch.route(owner.layout, element);
    const child = branch.children[index]!;
    branch.exclude(child);
    return branch.replace(owner, index, child.put(owner, element, entry));
  }

  /** Like `put`, for a leaf whose elements are greater than all others. */
  append(owner: Owner, leaf: Leaf): Branch | Branch[] {
    const branch = this.ownedBy(owner);
    const index = branch.children.length - 1;
    const child = branch.children[index]!;
    branch.exclude(child);
    return branch.replace(
      owner,
      index,
      child instanceof Leaf ? [child, leaf] : child.append(owner, leaf),
    );
  }

  /**
   * Replaces a child, and splits the branch if it is overfull. The caller has already subtracted
   * the old child's totals.
   */
  private replace(owner: Owner, index: number, changed: Node | Node[]): Branch | Branch[] {
    if (!Array.isArray(changed)) {
      const isSmall = changed.bytes < LEAF_BYTES_MAX / 2;
      this.children[index] = changed;
      this.include(changed);
      if (isSmall) this.merge(owner, index, index + 1);
      return this;
    }
    for (const node of changed) this.include(node);
    const children = this.children.toSpliced(index, 1, ...changed);
    const separators = this.separators.toSpliced(index, 0, ...separate(owner.layout, changed));
    this.children = children;
    this.separators = separators;
    this.merge(owner, index, index + changed.length);
    if (children.length <= CHILDREN_MAX) return this;
    const half = children.length >>> 1;
    return [
      Branch.of(owner, children.slice(0, half), separators.slice(0, half - 1)),
      Branch.of(owner, children.slice(half), separators.slice(half)),
    ];
  }

  /**
   * Returns the branch without the elements at positions `start` up to `end`. At least one element
   * must remain.
   */
  without(owner: Owner, start: number, end: number): Branch {
    const branch = this.ownedBy(owner);
    const { children, separators } = branch;
    let first = 0;
    let rank = 0;
    while (rank + children[first]!.size <= start) rank += children[first++]!.size;
    let index = first;
    while (rank < end) {
      const child = children[index]!;
      const { size } = child;
      branch.exclude(child);
      if (start <= rank && rank + size <= end) {
        owner.memory?.drop(child);
        children.splice(index, 1);
        separators.splice(Math.max(0, index - 1), 1);
      } else {
        const rest = child.without(owner, Math.max(0, start - rank), Math.min(size, end - rank));
        children[index++] = rest;
        branch.include(rest);
      }
      rank += size;
    }
    branch.merge(owner, first, index);
    return branch;
  }

  /** Merges small neighbours among the children from `start - 1` up to and including `end`. */
  private merge(owner: Owner, start: number, end: number): void {
    const { children, separators } = this;
    for (let at = Math.min(end, children.length - 1); at >= Math.max(1, start); at--) {
      const merged = mergedOf(owner, children[at - 1]!, separators[at - 1]!, children[at]!);
      if (merged === undefined) continue;
      children.splice(at - 1, 2, merged);
      separators.splice(at - 1, 1);
    }
  }

  dispose(memory: LeafMemory): number {
    for (const child of this.children) memory.drop(child);
    return 0;
  }

  /** Returns this branch, or a copy if the tree shares it with another. */
  ownedBy(owner: Owner): Branch {
    if (this.isOwnedBy(owner)) return this;
    if (owner.memory !== undefined) {
      this.references--;
      for (const child of this.children) child.references++;
    }
    const branch = new Branch(owner, this.children, this.separators);
    branch.include(this);
    return branch;
  }
}

function mergedOf(owner: Owner, left: Node, separator: Bytes, right: Node): Node | undefined {
  if (left instanceof Leaf) {
    const isSmall = left.bytes + right.bytes <= LEAF_BYTES_MAX * MERGED_PART_MAX;
    return isSmall ? left.joined(owner, right as Leaf) : undefined;
  }
  const { children, separators } = right as Branch;
  if (left.children.length + children.length > CHILDREN_MAX * MERGED_PART_MAX) return undefined;
  const all = [...left.separators, separator, ...separators];
  return Branch.of(
    owner,
    [left, right as Branch].flatMap((branch) => branch.ownedBy(owner).children),
    all,
  );
}

function firstLeaf(node: Node): Leaf {
  return node instanceof Leaf ? node : firstLeaf(node.children[0]!);
}

function lastLeaf(node: Node): Leaf {
  return node instanceof Leaf ? node : lastLeaf(node.children.at(-1)!);
}

/** Returns the shortest separator between each pair of neighbours. */
function separate(layout: Layout, nodes: readonly Node[]): Bytes[] {
  return nodes.slice(1).map((node, index) => {
    const before = lastLeaf(nodes[index]!);
    const offset = before.offsetOf(layout, before.size - 1);
    const last = layout.elementAt(before.run, offset, SEPARATOR_BYTES_MAX);
    const { run } = firstLeaf(node);
    const first = layout.elementAt(run, 0, SEPARATOR_BYTES_MAX);
    let common = 0;
    while (common < last.length && last[common] === first[common]) common++;
    return layout.elementAt(run, 0, Math.min(common + 1, SEPARATOR_BYTES_MAX));
  });
}

/** The operator `<` is several times slower for a string that is a slice or a concatenation. */
function isLess(element: Bytes, separator: Bytes): boolean {
  const common = Math.min(element.length, separator.length);
  for (let at = 0; at < common; at++) {
    const difference = element.charCodeAt(at) - separator.charCodeAt(at);
    if (difference !== 0) return difference < 0;
  }
  return element.length < separator.length;
}

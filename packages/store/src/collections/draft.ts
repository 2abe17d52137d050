/**
 * A collection as commands see it while they are evaluated: a stored tree plus the edits that are
 * not in the log yet. The edits are kept beside the tree, as in a text editor's piece table, so
 * that no leaf is copied. A draft and its forks are valid only until the stored tree changes.
 */
import type { Bytes, OrderedMap } from '@cashe/codec';
import { chargedBytes, type ElementTree } from './element-tree.js';
import { valueAt } from './packed.js';
import { entryPiece, join, type Piece, type Pieces, rangePiece, sizeOf, splice } from './pieces.js';

export class Draft implements OrderedMap {
  private readonly tree: ElementTree;
  private pieces: Pieces;

  private constructor(tree: ElementTree, pieces: Pieces) {
    this.tree = tree;
    this.pieces = pieces;
  }

  static of(tree: ElementTree): Draft {
    const { bytes, size } = tree.root;
    if (size === 0) return new Draft(tree, undefined);
    return new Draft(tree, join(undefined, rangePiece(0, 0, size, bytes), undefined));
  }

  get size(): number {
    return sizeOf(this.pieces);
  }

  get bytes(): number {
    return chargedBytes(this.pieces?.bytes ?? 0);
  }

  get(element: Bytes): Bytes | undefined {
    const { isFound, leaf, offset, rank } = this.tree.find(element);
    for (let node = this.pieces; node !== undefined; ) {
      const order = compare(element, rank, isFound, node.piece);
      if (order !== 0) node = order < 0 ? node.left : node.right;
      else if (node.piece.element !== undefined) return node.piece.value;
      else return isFound ? valueAt(leaf.run, offset) : undefined;
    }
    return undefined;
  }

  rank(element: Bytes): number {
    return this.find(element).rank;
  }

  range(start: number, end: number): Bytes[] {
    const items: Bytes[] = [];
    this.collect(this.pieces, start, end, items);
    return items;
  }

  put(element: Bytes, value: Bytes): boolean {
    const { isFound, rank } = this.find(element);
    const end = isFound ? rank + 1 : rank;
    this.pieces = splice(this.pieces, rank, end, entryPiece(element, value), this.tree);
    return !isFound;
  }

  deleteRange(start: number, end: number): void {
    if (start < end) this.pieces = splice(this.pieces, start, end, undefined, this.tree);
  }

  fork(): Draft {
    return new Draft(this.tree, this.pieces);
  }

  /** Returns the position that the element has or would get. */
  private find(element: Bytes): { readonly rank: number; readonly isFound: boolean } {
    const stored = this.tree.find(element);
    let rank = 0;
    for (let node = this.pieces; node !== undefined; ) {
      const { left, piece, right } = node;
      const order = compare(element, stored.rank, stored.isFound, piece);
      if (order < 0) {
        node = left;
        continue;
      }
      rank += sizeOf(left);
      if (order === 0 && piece.element !== undefined) return { rank, isFound: true };
      if (order === 0) return { rank: rank + stored.rank - piece.start, isFound: stored.isFound };
      rank += piece.size;
      node = right;
    }
    return { rank, isFound: false };
  }

  private collect(pieces: Pieces, start: number, end: number, items: Bytes[]): void {
    if (pieces === undefined || end <= 0 || start >= pieces.size) return;
    const { left, piece, right } = pieces;
    const first = sizeOf(left);
    const next = first + piece.size;
    this.collect(left, start, end, items);
    const from = Math.max(start, first) - first;
    const to = Math.min(end, next) - first;
    if (piece.element === undefined) this.tree.range(piece.start + from, piece.start + to, items);
    else if (from < to) items.push(piece.element, piece.value);
    this.collect(right, start - next, end - next, items);
  }
}

/**
 * Compares an element with a piece: 0 if it is the piece's entry or lies within its range. `rank`
 * and `isStored` are the result of looking the element up in the stored tree.
 */
function compare(element: Bytes, rank: number, isStored: boolean, piece: Piece): number {
  if (piece.element !== undefined) {
    return element < piece.element ? -1 : element === piece.element ? 0 : 1;
  }
  if (rank < piece.start || (rank === piece.start && !isStored)) return -1;
  return rank < piece.start + piece.size ? 0 : 1;
}

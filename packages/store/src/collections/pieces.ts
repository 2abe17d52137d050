/**
 * An immutable sequence of pieces, as an AVL tree that counts elements and bytes. A `Draft` uses it
 * to describe a collection as ranges of a stored tree with new entries between them.
 */
import type { Bytes } from '@cashe/codec';
import type { ElementTree } from './element-tree.js';
import { entryBytes } from './packed.js';

/** Either one new entry, or a range of the stored tree, in which case `element` is undefined. */
export interface Piece {
  readonly element: Bytes | undefined;
  readonly value: Bytes;
  /** For a range, the number and packed length of the entries before it in the stored tree. */
  readonly start: number;
  readonly startBytes: number;
  /** The number and packed length of the piece's entries. */
  readonly size: number;
  readonly bytes: number;
}

export function rangePiece(start: number, startBytes: number, size: number, bytes: number): Piece {
  return { element: undefined, value: '', start, startBytes, size, bytes };
}

export function entryPiece(element: Bytes, value: Bytes): Piece {
  return { element, value, start: 0, startBytes: 0, size: 1, bytes: entryBytes(element, value) };
}

/** Returns the first `size` elements of a range, and the rest. */
function cut(piece: Piece, size: number, tree: ElementTree): readonly [Piece, Piece] {
  const { start, startBytes } = piece;
  const bytes = tree.bytesBefore(start + size) - startBytes;
  return [
    rangePiece(start, startBytes, size, bytes),
    rangePiece(start + size, startBytes + bytes, piece.size - size, piece.bytes - bytes),
  ];
}

/** Undefined is the empty sequence. */
export type Pieces = PieceNode | undefined;

class PieceNode {
  readonly left: Pieces;
  readonly piece: Piece;
  readonly right: Pieces;
  readonly height: number;
  readonly size: number;
  readonly bytes: number;

  constructor(left: Pieces, piece: Piece, right: Pieces) {
    this.left = left;
    this.piece = piece;
    this.right = right;
    this.height = 1 + Math.max(heightOf(left), heightOf(right));
    this.size = sizeOf(left) + piece.size + sizeOf(right);
    this.bytes = (left?.bytes ?? 0) + piece.bytes + (right?.bytes ?? 0);
  }
}

const heightOf = (pieces: Pieces): number => pieces?.height ?? 0;

export const sizeOf = (pieces: Pieces): number => pieces?.size ?? 0;

/** Concatenates its arguments. Takes time proportional to the difference in their heights. */
export function join(left: Pieces, piece: Piece, right: Pieces): PieceNode {
  const lean = heightOf(left) - heightOf(right);
  if (lean > 1) return balanced(left!.left, left!.piece, join(left!.right, piece, right));
  if (lean < -1) return balanced(join(left, piece, right!.left), right!.piece, right!.right);
  return new PieceNode(left, piece, right);
}

/** Like `join`, for subtrees whose heights differ by at most 2. */
function balanced(left: Pieces, piece: Piece, right: Pieces): PieceNode {
  const lean = heightOf(left) - heightOf(right);
  if (lean > 1) {
    const { left: outer, piece: top, right: inner } = left!;
    if (heightOf(outer) >= heightOf(inner)) {
      return new PieceNode(outer, top, new PieceNode(inner, piece, right));
    }
    const before = new PieceNode(outer, top, inner!.left);
    return new PieceNode(before, inner!.piece, new PieceNode(inner!.right, piece, right));
  }
  if (lean < -1) {
    const { left: inner, piece: top, right: outer } = right!;
    if (heightOf(outer) >= heightOf(inner)) {
      return new PieceNode(new PieceNode(left, piece, inner), top, outer);
    }
    const after = new PieceNode(inner!.right, top, outer);
    return new PieceNode(new PieceNode(left, piece, inner!.left), inner!.piece, after);
  }
  return new PieceNode(left, piece, right);
}

function concat(left: Pieces, right: Pieces): Pieces {
  if (left === undefined || right === undefined) return left ?? right;
  let first = right;
  while (first.left !== undefined) first = first.left;
  return join(left, first.piece, withoutFirst(right));
}

function withoutFirst({ left, piece, right }: PieceNode): Pieces {
  return left === undefined ? right : join(withoutFirst(left), piece, right);
}

/**
 * Returns the sequence with the elements at positions `start` up to `end` replaced by `added`, or
 * by nothing. Takes O(log n) time.
 */
export function splice(
  pieces: Pieces,
  start: number,
  end: number,
  added: Piece | undefined,
  tree: ElementTree,
): Pieces {
  if (pieces === undefined || (start === 0 && end === pieces.size)) {
    return added && new PieceNode(undefined, added, undefined);
  }
  const { left, piece, right } = pieces;
  const first = sizeOf(left);
  const next = first + piece.size;
  if (end <= first) return join(splice(left, start, end, added, tree), piece, right);
  if (start >= next) return join(left, piece, splice(right, start - next, end - next, added, tree));
  let before = start < first ? splice(left, start, first, undefined, tree) : left;
  let after = end > next ? splice(right, 0, end - next, undefined, tree) : right;
  let rest = piece;
  if (start > first) {
    const parts = cut(piece, start - first, tree);
    before = join(before, parts[0], undefined);
    rest = parts[1];
  }
  if (end < next) {
    const removed = rest.size - (next - end);
    after = join(undefined, removed === 0 ? rest : cut(rest, removed, tree)[1], after);
  }
  return added === undefined ? concat(before, after) : join(before, added, after);
}

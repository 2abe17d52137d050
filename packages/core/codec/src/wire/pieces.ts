import { allocate } from './memory.js';

/**
 * A message as consecutive, nonempty runs of bytes, or as one empty run. Its large values are among
 * them without having been copied, so they must not change until the message is sent.
 */
export type Pieces = readonly Uint8Array[];

export function piecesBytes(pieces: Pieces): number {
  let size = 0;
  for (let at = 0; at < pieces.length; at++) size += pieces[at]!.length;
  return size;
}

export function joinPieces(pieces: Pieces): Uint8Array {
  if (pieces.length === 1) return pieces[0]!;
  const bytes = allocate(piecesBytes(pieces));
  let pos = 0;
  for (const piece of pieces) {
    bytes.set(piece, pos);
    pos += piece.length;
  }
  return bytes;
}

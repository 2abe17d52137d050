/** A minimal DER (X.690) reader, sufficient for certificate revocation lists. */

export interface DerElement {
  readonly tag: number;
  /** The element including its tag and length. */
  readonly whole: Buffer;
  readonly content: Buffer;
}

const LENGTH_BYTES_MAX = 4;

/** Reads the element at `start`. Throws a RangeError if it is malformed or truncated. */
export function derElement(bytes: Buffer, start: number): DerElement {
  const tag = byteAt(bytes, start);
  const first = byteAt(bytes, start + 1);
  let contentStart = start + 2;
  let length = first;
  if (first >= 0x80) {
    const lengthBytes = first - 0x80;
    if (lengthBytes < 1 || lengthBytes > LENGTH_BYTES_MAX)
      throw new RangeError('invalid DER length');
    length = 0;
    for (let at = 0; at < lengthBytes; at += 1)
      length = length * 256 + byteAt(bytes, contentStart++);
  }
  const end = contentStart + length;
  if (end > bytes.length) throw new RangeError('truncated DER data');
  return { tag, whole: bytes.subarray(start, end), content: bytes.subarray(contentStart, end) };
}

/** Returns the elements of a SEQUENCE or SET. */
export function childrenOf({ content }: DerElement): readonly DerElement[] {
  const children: DerElement[] = [];
  for (let at = 0; at < content.length; ) {
    const child = derElement(content, at);
    children.push(child);
    at += child.whole.length;
  }
  return children;
}

function byteAt(bytes: Buffer, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw new RangeError('truncated DER data');
  return byte;
}

/** A simple, independent model of a stored collection: a sorted array that is copied on change. */
import { type Bytes, binaryOf } from '@cashe/codec';

/** Pairs of an element and its value, in bytewise order of the elements. */
export type Elements = readonly (readonly [Bytes, Bytes])[];

/** A collection above this size is stored as a tree, which costs more memory than a packed one. */
export const PACKED_BYTES_MAX = 2048;
const TREE_BYTES = 384;

export function withElement(elements: Elements, element: Bytes, value: Bytes): Elements {
  const before = elements.filter(([other]) => other < element);
  return [...before, [element, value], ...elements.filter(([other]) => other > element)];
}

export function withoutRanks(elements: Elements, start: number, end: number): Elements {
  return elements.filter((_, rank) => rank < start || rank >= end);
}

/** The bytes that the elements count toward the memory limit. */
export function bytesOfElements(elements: Elements): number {
  const lengthBytes = ({ length }: Bytes): number => Math.ceil(length.toString(2).length / 7);
  const bytes = elements.flat().reduce((sum, text) => sum + lengthBytes(text) + text.length, 0);
  return bytes <= PACKED_BYTES_MAX ? bytes : bytes + TREE_BYTES + Math.floor(bytes / 7);
}

/** Decodes the elements in a chunk of a slot migration. */
export function unpackElements(run: Uint8Array): Elements {
  let at = 0;
  const length = (): number => {
    const byte = run[at++] ?? 0;
    return byte < 0x80 ? byte : byte - 0x80 + 0x80 * length();
  };
  const text = (bytes: number): Bytes => {
    at += bytes;
    return binaryOf(run, at - bytes, at);
  };
  const elements: [Bytes, Bytes][] = [];
  while (at < run.length) {
    const [elementBytes, valueBytes] = [length(), length()];
    elements.push([text(elementBytes), text(valueBytes)]);
  }
  return elements;
}

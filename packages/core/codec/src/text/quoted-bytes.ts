import { type Bytes, textOfBinary } from '../commands/binary.js';
import { printable } from './safe-text.js';

/** Quotes text as JSON does, and binary data with `\xNN` escapes. */
export function quotedBytes(bytes: Bytes): string {
  const text = textOfBinary(bytes);
  if (text !== undefined) return printable(JSON.stringify(text));
  const hex = (char: string): string => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return `"${bytes.replace(/[^ -~]|["\\]/g, hex)}"`;
}

/** How keys and values stand on a line, for people and as JSON. */
import { isUtf8 } from 'node:buffer';
import type { Entry } from '@cashe/client';
import { isPrintable, printable } from '@cashe/codec';

/** As it is where it has no spaces. */
export function keyText(key: string): string {
  return /[\s"]/.test(key) || !isPrintable(key) ? JSON.stringify(key) : key;
}

/** A key alone on a line. Quoted only if it has control characters or looks like such a key. */
export function keyLine(key: string): string {
  return `${isPrintable(key) && !/^".*\\.*"$/.test(key) ? key : JSON.stringify(key)}\n`;
}

/** A value for a terminal, with control characters and the bytes of binary data escaped. */
export function terminalText(value: Uint8Array): string {
  const bytes = Buffer.from(value);
  if (isUtf8(bytes)) return printable(bytes.toString().replaceAll('\r\n', '\n'), '\n\t');
  return bytes.toString('latin1').replace(/[^ -~]/g, (char) => {
    return `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
}

export function valueText(value: Uint8Array): string {
  return isUtf8(value) ? JSON.stringify(Buffer.from(value).toString()) : `(${value.length} bytes)`;
}

export function base64Of({ buffer, byteLength, byteOffset }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('base64');
}

/** As REST has it. */
export function entryJson(key: string, entry: Entry<Uint8Array>): string {
  const { revision, ttlMs, value, version } = entry;
  const shown = { key, value: base64Of(value), revision, version, ttl_ms: ttlMs };
  return `${JSON.stringify(shown)}\n`;
}

/** Formats keys and values for one line of output, as text or as JSON. */
import { isUtf8 } from 'node:buffer';
import type { Entry } from '@cashe/client';
import { isPrintable, printable } from '@cashe/codec';

/** Quotes a key that contains white space, quotes or control characters. */
export function keyText(key: string): string {
  return /[\s"]/.test(key) || !isPrintable(key) ? JSON.stringify(key) : key;
}

/** A key on its own line. Quoted only if it has control characters, or looks like a quoted key. */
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

/** Uses the field names of the REST API. */
export function entryJson(
  key: string,
  entry: Entry<Uint8Array> & { readonly type?: string },
): string {
  const { revision, ttlMs, type, value, version } = entry;
  const shown = { key, value: base64Of(value), revision, version, ttl_ms: ttlMs, type };
  return `${JSON.stringify(shown)}\n`;
}

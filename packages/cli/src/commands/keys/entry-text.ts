/** Formats keys and values for the output of the key commands, as text or as JSON. */
import { isUtf8 } from 'node:buffer';
import type { Entry } from '@cashe/client';
import { isPrintable, printable } from '@cashe/codec';

/** Quotes a key, as a JSON string, if it has white space, a double quote or a control character. */
export function keyText(key: string): string {
  return /[\s"]/.test(key) || !isPrintable(key) ? JSON.stringify(key) : key;
}

/**
 * Formats a key as one line. The key is quoted, as a JSON string, only if it has a control
 * character or could be mistaken for a quoted key with escapes.
 */
export function keyLine(key: string): string {
  return `${isPrintable(key) && !/^".*\\.*"$/.test(key) ? key : JSON.stringify(key)}\n`;
}

/**
 * Formats a value for a terminal. In UTF-8 text, line feeds and tabs are kept, CRLF becomes LF, and
 * other control characters become `\uXXXX`. In binary data, every byte that is not printable ASCII
 * becomes `\xNN`.
 */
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

/** Formats an entry as one line of JSON, with the field names of the REST API. */
export function entryJson(
  key: string,
  entry: Entry<Uint8Array> & { readonly type?: string },
): string {
  const { revision, ttlMs, type, value, version } = entry;
  const shown = { key, value: base64Of(value), revision, version, ttl_ms: ttlMs, type };
  return `${JSON.stringify(shown)}\n`;
}

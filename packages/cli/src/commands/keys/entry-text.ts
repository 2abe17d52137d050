/** Formats keys and values for the output of the key commands, as text or as JSON. */
import { isUtf8 } from 'node:buffer';
import type { Entry } from '@cashe/client';
import { isPrintable, printable } from '@cashe/codec';

/** Quotes a key, as a JSON string, if it has white space, a double quote or a control character. */
export function keyText(key: string): string {
  return /[\s"]/.test(key) || !isPrintable(key) ? JSON.stringify(key) : key;
}

/**
 * Formats a key as one line. On a terminal the key is quoted, as a JSON string, if it has a control
 * character or could be mistaken for a quoted key with escapes. Elsewhere it is written byte for
 * byte, so that other commands find it, unless it would forge a line.
 */
export function keyLine(key: string, isTerminal: boolean): string | Uint8Array {
  if (isTerminal ? !isPrintable(key) || /^".*\\.*"$/.test(key) : forgesLine(key)) {
    return `${JSON.stringify(key)}\n`;
  }
  return isTerminal ? `${key}\n` : Buffer.from(`${key}\n`);
}

/** Whether the key has a line break, or reads as the quoted form of a key that forges a line. */
function forgesLine(key: string): boolean {
  if (/[\n\r\u2028\u2029]/.test(key)) return true;
  if (!key.startsWith('"')) return false;
  try {
    return forgesLine(String(JSON.parse(key)));
  } catch {
    return false;
  }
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
  const { revision, tags, ttlMs, type, value, version } = entry;
  const shown = { key, value: base64Of(value), revision, version, ttl_ms: ttlMs, type, tags };
  return `${JSON.stringify(shown)}\n`;
}

import { type Bytes, quotedBytes } from '@cashe/codec';

const KEY_BYTES_SHOWN = 200;

/** Names a key in a report. */
export function placeOf(database: number, key: Bytes): string {
  const more = key.length > KEY_BYTES_SHOWN ? '...' : '';
  return `database ${database}, key ${quotedBytes(key.slice(0, KEY_BYTES_SHOWN))}${more}`;
}

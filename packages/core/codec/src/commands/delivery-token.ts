/**
 * A token for `CommandUnit.watches` that holds while a stream entry is pending in one particular
 * delivery. It has the shape of a WATCH token.
 *
 * The entry must be pending for the same consumer with the same delivery count, and XDEL must not
 * have deleted it. The SDK's `commit` uses the token. Unlike a WATCH it needs no registration on
 * the leader, so it survives leader changes and other writes to the stream.
 */

import type { Bytes } from './binary.js';
import { databaseOfStored, keyOfStored } from './stored-key.js';

export interface Delivery {
  readonly key: Bytes;
  readonly group: Bytes;
  readonly consumer: Bytes;
  readonly id: Bytes;
  /** In decimal. */
  readonly deliveries: Bytes;
}

const PREFIX = 'pending:';

export function deliveryToken({ key, group, consumer, id, deliveries }: Delivery): Bytes {
  const escaped = (name: Bytes): Bytes => name.replace(/[% :]/g, (c) => `%${c.charCodeAt(0)}`);
  return `${PREFIX}${[group, consumer, id, deliveries].map(escaped).join(':')} 1${key}`;
}

/** Returns undefined for any other token. */
export function deliveryOfToken(token: Bytes): Delivery | undefined {
  if (!token.startsWith(PREFIX)) return undefined;
  const space = token.indexOf(' ');
  const [group = '', consumer = '', id = '', deliveries = ''] = token
    .slice(PREFIX.length, space)
    .split(':', 4)
    .map((part) => part.replace(/%(\d\d)/g, (_, code) => String.fromCharCode(Number(code))));
  return { key: token.slice(space + 2), group, consumer, id, deliveries };
}

/** The key of a WATCH or delivery token, in a request for `database`. */
export function watchedKeyOf(token: Bytes, database: number): { key: Bytes; database: number } {
  const key = token.slice(token.indexOf(' ') + 2);
  if (token.startsWith(PREFIX)) return { key, database };
  return { key: keyOfStored(key), database: databaseOfStored(key) };
}

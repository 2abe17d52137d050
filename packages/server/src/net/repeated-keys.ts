import type { IncomingHttpHeaders } from 'node:http2';

const NAME = 'idempotency-key';

/**
 * Turns several idempotency keys into a list. Node.js joins repeated headers with ", ", which a
 * single key may contain too. `rawHeaders` is the last argument of its 'stream' event.
 */
export function separateRepeatedKeys(headers: IncomingHttpHeaders, rawHeaders: unknown): void {
  if (!headers[NAME]?.includes(', ') || !Array.isArray(rawHeaders)) return;
  const keys: string[] = rawHeaders.filter((_, at) => at % 2 === 1 && rawHeaders[at - 1] === NAME);
  if (keys.length > 1) headers[NAME] = keys;
}

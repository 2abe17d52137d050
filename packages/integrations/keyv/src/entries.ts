/** Reads the entries of Keyv's default serializer, `{"value":…,"expires":…}`, without parsing. */

const EXPIRY = /[,{]"expires":([\d.]+)}$/;
const EXPIRY_LENGTH_MAX = 40;

function expiryOf(entry: string): RegExpExecArray | null {
  return EXPIRY.exec(entry.slice(-EXPIRY_LENGTH_MAX));
}

/**
 * Keyv's own expiry comes just before the cluster's, which counts from the commit. If Keyv saw an
 * expired entry, it would delete the key, and with it any value that has been set since the read.
 */
export function unexpired(entry: string | undefined): string | undefined {
  const expiry = entry?.startsWith('{"value":') && expiryOf(entry);
  return expiry && Number(expiry[1]) <= Date.now() ? undefined : entry;
}

/** Returns a text that is equal for entries that differ only in when they expire. */
export function contentOf(entry: string): string {
  return entry.slice(0, entry.length - (expiryOf(entry)?.[0].length ?? 0));
}

/** Whether the value is null or undefined, which NestJS stores but then takes for a miss. */
export function isEmpty(entry: string): boolean {
  return /^\{("value":null)?,?("expires":[\w.]+)?}$/.test(entry);
}

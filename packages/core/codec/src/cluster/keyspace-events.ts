/** The `cache.notify_keyspace_events` setting: a bit set, written in the letters of Redis. */

/** Letter n is bit n. The order is part of the log format. */
const LETTERS = 'KEg$lshzxetdmn';
/** The event classes for which the letter `A` is shorthand. */
const ALL_CLASSES = 'g$lshzxetd';

export const KEYSPACE_EVENTS_MAX: number = 2 ** LETTERS.length - 1;

/** Returns the bit of one letter, or 0 for an unknown letter. */
export function keyspaceEventBit(letter: string): number {
  const at = LETTERS.indexOf(letter);
  return at < 0 ? 0 : 1 << at;
}

/** Returns undefined if a letter is unknown. */
export function parseKeyspaceEvents(letters: string): number | undefined {
  let flags = 0;
  for (const letter of new Set(letters)) {
    const bits = letter === 'A' ? parseKeyspaceEvents(ALL_CLASSES)! : keyspaceEventBit(letter);
    if (bits === 0) return undefined;
    flags |= bits;
  }
  return flags;
}

/** Lists the letters in the order of Redis's CONFIG GET. */
export function formatKeyspaceEvents(flags: number): string {
  const among = (letters: string): string =>
    [...letters].filter((letter) => (flags & keyspaceEventBit(letter)) !== 0).join('');
  const classes = among(ALL_CLASSES);
  return (classes === ALL_CLASSES ? 'A' : classes) + among('nKEm');
}

/** What the generated codecs of peer messages import. */

/**
 * A heartbeat lists, for each voter, a committed index that the voter has stored durably. This caps
 * the list when decoding, and is far above any real group's size.
 */
export const HELD_INDEXES_MAX = 1024;

/** For bytes that outlive their message. */
export function ownCopy(view: Uint8Array): Uint8Array {
  return new Uint8Array(view);
}

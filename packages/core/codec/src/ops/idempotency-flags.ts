// The table of ops needs only this of idempotency, and the SDK loads that table on import.

/** Flags of an encoded `IdempotencyToken`, in the byte of `records`. They raise the format. */
export const MUST_BIND = 4;
export const UNIQUE = 8;

export function hasTokenFlag(encodedToken: string | undefined, flag: number): boolean {
  return encodedToken !== undefined && (encodedToken.charCodeAt(26) & flag) !== 0;
}

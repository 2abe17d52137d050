// The table of ops needs only this of idempotency, and the SDK loads that table on import.

/** A flag of an encoded `IdempotencyToken`, in the byte of `records`. It raises its op's format. */
export const MUST_BIND = 4;

export function mustBind(encodedToken: string): boolean {
  return (encodedToken.charCodeAt(26) & MUST_BIND) !== 0;
}

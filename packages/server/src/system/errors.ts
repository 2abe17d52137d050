/** Another process is listening on the address. */
export class AddressInUseError extends Error {
  override readonly name = 'AddressInUseError';
  readonly address: string;

  constructor(address: string, cause: unknown) {
    super(`${address} is in use by another process`, { cause });
    this.address = address;
  }
}

/** Binding failed for a reason other than the address being in use. */
export class BindError extends Error {
  override readonly name = 'BindError';
  readonly address: string;

  constructor(address: string, cause: unknown) {
    super(`cannot listen on ${address}: ${errorText(cause)}`, { cause });
    this.address = address;
  }
}

/** The message of any thrown value. Avoids instanceof, which fails for errors from other realms. */
export function errorText(error: unknown): string {
  if (typeof error === 'object' && error !== null && 'message' in error) {
    return String(error.message);
  }
  return String(error);
}

/** The error's `code`, such as `EADDRINUSE`, or undefined if it has none. */
export function errorCode(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

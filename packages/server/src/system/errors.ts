import { errorText } from '@cashe/codec/failures';

export { errorCode, errorText } from '@cashe/codec/failures';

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

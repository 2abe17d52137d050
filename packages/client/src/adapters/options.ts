import type { Cashe } from '../api/cashe.js';
import { invalid } from '../options/known-options.js';

type Client = Cashe<'string'> | Cashe<'bytes'>;

/** A client, or the promise that `connect` returns. The application closes it. */
export type ClientSource = Client | Promise<Client>;

/** Adapters name the format of each read, so any client will do. */
export function clientOf(source: ClientSource): Promise<Cashe> {
  const given: object = Object(source);
  if (!('then' in given || 'getEntry' in given)) {
    throw invalid('expected a Cashe client, or the promise that connect() returns');
  }
  return Promise.resolve(source) as Promise<Cashe>;
}

export function checkOptions(keyPrefix: string, ttlMs: number): void {
  if (typeof keyPrefix !== 'string' || keyPrefix === '') {
    throw invalid('keyPrefix must be a non-empty string');
  }
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 1) throw invalid('ttlMs must be a positive integer');
}

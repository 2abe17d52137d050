/**
 * The requests of client leases. The fields are documented in kv.proto, and the protocol in
 * docs/internals/caching.md#client-leases.
 */
import type { NearSync } from './cache-read.js';

/** A lease lasts this long from when its client has sent the sync that asked for it. */
export const LEASE_MS = 500;
/** Everybody else counts this long for a lease, because their clocks may be up to 10% faster. */
export const LEASE_WAIT_MS = 550;
export const LEASE_TAGS_MAX = 1_024;

export interface LeaseWait {
  readonly index: number;
  readonly tags: readonly string[];
  readonly prefix: string;
}

export interface LeaseRequest {
  readonly holder: string;
  readonly sequence: number;
  readonly sync?: NearSync | undefined;
  readonly wait?: LeaseWait | undefined;
}

/**
 * The requests of client leases. The fields are documented in kv.proto, and the protocol in
 * docs/internals/caching.md#client-leases.
 */
import type { NearSync } from './cache-read.js';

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

/** What the loads and near reads of all of a client's keys share. */

import type { LockWaitQueues, Time } from '@cashe/engine/api';
import type { Calls } from '../../calls/calls.js';
import type { ReadOptions } from '../../calls/options.js';
import type { DeleteOptions, Entry, SetOptions, SetResult } from '../../keys/options.js';
import type { LockClient } from '../../locks/contender.js';
import type { NearStore } from '../near/near-store.js';
import type { Scopes } from '../near/scopes.js';
import type { CacheOps } from '../ops/cache-ops.js';
import type { UnsentInvalidations } from '../ops/unsent-invalidations.js';
import type { StorePacer } from './store-pacer.js';

export interface LoadPorts {
  readonly calls: Calls;
  readonly time: Time;
  readonly ops: CacheOps;
  readonly scopes: Scopes;
  readonly unsent: Pick<UnsentInvalidations, 'reached'>;
  /** See `Loads`. */
  readonly loads: {
    readonly time: Time;
    readonly locks: LoadClient;
    readonly waitQueues: LockWaitQueues;
    readonly ownTags: { hasAnySince(tick: number): boolean };
    readonly pacer: StorePacer;
    tick(): number;
    quietly<T>(submit: () => T): T;
    inBackground(work: Promise<unknown>, bytes: number): boolean;
  };
  nearStoreFor(prefix: string): NearStore<Uint8Array>;
  warnOfRefresh(message: string): void;
  warnOfUncached(message: string): void;
}

/** What a load needs for its cluster lock, and for the marks that it leaves for waiters. */
export interface LoadClient extends LockClient {
  set(key: string, value: string, options: SetOptions): Promise<SetResult>;
  getEntry(
    key: string,
    options: ReadOptions & { readonly as: 'string' },
  ): Promise<Entry<string> | undefined>;
  delete(key: string, options: DeleteOptions): Promise<boolean>;
}

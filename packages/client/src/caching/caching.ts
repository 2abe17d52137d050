/** What a client's cached functions, `getOrSet` calls and near caches share. */

import type { LockWaitQueues, Time } from '@cashe/engine/api';
import type { Calls } from '../calls/calls.js';
import type { OwnWrites } from '../calls/own-writes.js';
import { warnerOf } from '../calls/warnings.js';
import type { LockClient } from '../locks/contender.js';
import { CachedFunctions } from './functions/cached-functions.js';
import { CachedKeys, type Counts, zeroCounts } from './functions/cached-keys.js';
import { stampMemoryOf } from './functions/change-logs.js';
import { define } from './functions/define.js';
import type { FunctionPorts } from './functions/definition.js';
import { LoadTokens } from './load-tokens.js';
import type { ClientLoads } from './loading/load.js';
import { Loads } from './loading/loads.js';
import type { LoadClient } from './loading/ports.js';
import { SilentShards } from './loading/silent-shards.js';
import { Verifier } from './loading/verifier.js';
import { NamespaceNames } from './namespace-names.js';
import { NEAR_BYTES_MAX_DEFAULT, NearStore } from './near/near-store.js';
import { type Grow, ParsedValues } from './near/parsed-values.js';
import { Scopes } from './near/scopes.js';
import { CacheOps } from './ops/cache-ops.js';
import type { UnsentInvalidations } from './ops/unsent-invalidations.js';
import type { CachedNearOptions } from './options/caching-options.js';

interface CachingParts extends Pick<Caching, 'calls' | 'client' | 'ownWrites' | 'unsent'> {
  readonly keys: Pick<LoadClient, 'delete' | 'getEntry' | 'set'>;
  readonly locks: LockClient;
  readonly waitQueues: LockWaitQueues;
}

/** A client receives this function when it connects, so that importing the SDK stays cheap. */
export function createCaching(parts: CachingParts, nearMaxBytes: number | undefined): Caching {
  return new Caching(parts, nearMaxBytes);
}

export class Caching {
  /** The keys outside any namespace. */
  readonly keys: CachedKeys = new CachedKeys(this, '');
  readonly calls: Calls;
  readonly time: Time;
  readonly loads: ClientLoads;
  readonly client: FunctionPorts['client'];
  readonly define: typeof define = define;
  readonly functions: CachedFunctions;
  readonly silentShards: SilentShards;
  readonly unsent: UnsentInvalidations;
  readonly verifier: Verifier = new Verifier(this);
  readonly ownWrites: OwnWrites;
  readonly ops: CacheOps;
  readonly loadTokens: LoadTokens;
  readonly scopes: Scopes;
  readonly parsed: ParsedValues = new ParsedValues();
  readonly namespaceNames: NamespaceNames = new NamespaceNames();
  readonly counts: Counts = zeroCounts();
  readonly warnOfRefresh: (message: string) => void = warnerOf('CASHE_REFRESH_FAILED');
  readonly warnOfUncached: (message: string) => void = warnerOf('CASHE_NOT_CACHED');
  /** All near namespaces use this store, so that they share their syncs and one memory limit. */
  readonly #near: NearStore<Uint8Array>;

  constructor(parts: CachingParts, maxBytes: number = NEAR_BYTES_MAX_DEFAULT) {
    const { calls, keys, locks, waitQueues } = parts;
    const { time } = waitQueues;
    this.calls = calls;
    this.time = time;
    this.ownWrites = parts.ownWrites;
    this.ops = new CacheOps(calls);
    this.scopes = new Scopes(time);
    this.loadTokens = new LoadTokens(calls, this.ops, this.scopes);
    const ofLoads: LoadClient = {
      set: (...args) => this.ownWrites.ofLoad(() => keys.set(...args)),
      delete: (...args) => this.ownWrites.ofLoad(() => keys.delete(...args)),
      getEntry: (...args) => keys.getEntry(...args),
      opsWith: (options) => {
        const { read, write } = locks.opsWith(options);
        return { read, write: (op) => this.ownWrites.ofLoad(() => write(op)) };
      },
      clusterId: () => locks.clusterId?.(),
    };
    this.loads = new Loads(ofLoads, waitQueues, this.scopes);
    this.functions = new CachedFunctions(this);
    this.ownWrites.onWrite = () => this.functions.wrote();
    this.client = parts.client;
    this.silentShards = new SilentShards(parts.client.groupOf);
    this.unsent = parts.unsent;
    const sizeOf = (bytes: Uint8Array, grow: Grow, tags: readonly string[]): number =>
      this.parsed.sizeOf(bytes, grow) + stampMemoryOf(bytes, tags);
    const ports = { time, scopes: this.scopes, sync: this.ops.sync, lease: this.ops.lease, sizeOf };
    this.#near = new NearStore(ports, maxBytes);
  }

  keysWith(prefix: string, near: CachedNearOptions | undefined): CachedKeys {
    return new CachedKeys(this, prefix, near);
  }

  nearStoreFor(prefix: string): NearStore<Uint8Array> {
    if (this.ownWrites.cache === undefined) {
      this.ownWrites.cache = (scope, name) => this.#near.written(scope, name);
      this.ownWrites.onUnknownKeys = () => this.scopes.wroteUnknownKeys();
    }
    this.scopes.isNeeded = true;
    this.#near.follow(prefix);
    return this.#near;
  }

  /** Waits for the work in the background. Returns undefined if there is none. */
  finish(timeoutMs: number): Promise<void> | undefined {
    this.verifier.close();
    return this.loads.finish(timeoutMs);
  }

  close(): void {
    this.functions.close();
    this.#near.close();
    this.ops.close();
    this.scopes.close();
  }
}

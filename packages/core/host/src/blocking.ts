// @cashe/host/blocking is internal. It lets @cashe/testing use the key changes that wake blocked
// clients, and the leader's support for caching, without loading the rest of the host.
export { CacheReads } from './caching/cache-reads.js';
export { ClientLeases, type LeasingShard } from './caching/client-leases.js';
export { KeyChanges } from './caching/key-changes.js';
export { KeyFeed } from './caching/key-feed.js';
export { LoadMemory } from './context/load-memory.js';

// @cashe/host/blocking is internal. It lets @cashe/testing use the leader's queues of blocked
// clients and its support for caching without loading the rest of the host.
export { CacheReads } from './caching/cache-reads.js';
export { KeyChanges } from './caching/key-changes.js';
export { KeyFeed } from './caching/key-feed.js';
export { Reservations } from './commands/reservations.js';
export { Waiters } from './commands/waiters.js';
export { LoadMemory } from './context/load-memory.js';

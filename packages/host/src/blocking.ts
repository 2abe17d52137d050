// @cashe/host/blocking is internal. It lets @cashe/testing use the leader's queues of blocked
// clients without loading the rest of the host.
export { KeyChanges } from './commands/key-changes.js';
export { Reservations } from './commands/reservations.js';
export { Waiters } from './commands/waiters.js';

// @cashe/execution/blocking is internal. It lets @cashe/testing use the leader's queues of blocked
// clients without loading the host.
export { Reservations } from './commands/reservations.js';
export { Waiters } from './commands/waiters.js';

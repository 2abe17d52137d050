// @cashe/host/quotas is internal. It lets an I/O thread identify clients, and a queue of blocked
// clients limit them, without loading the rest of the host.
export { ANONYMOUS, originAt, Quotas } from './access/quotas.js';

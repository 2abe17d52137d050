// @cashe/host/quotas is internal. It lets an I/O thread identify clients without loading the rest
// of the host.
export { ANONYMOUS, originAt, Quotas } from './access/quotas.js';

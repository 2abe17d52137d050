/**
 * Principals in a run. Clients are identified by name (`c0`, `u1`, `r0`), operators by certificate.
 */
import type { Origin } from '@cashe/codec';

export const OPERATOR: Origin = { principal: 'admin/sim', address: '' };

/**
 * The principal of all unary clients. They share one, because a node runs all their calls in the
 * same sessions.
 */
export const UNARY = 'client/u';

/** Name of the client that counts, scans and clears key prefixes (see range-client.ts). */
export const RANGES = 'd0';

/** Name of the client that pipelines its calls during splits. Every policy gives it full access. */
export const PIPELINING = 'pipelining';

/** The principal of the clients that block. Every policy gives it full access. */
export const BLOCKING = 'client/popping';

export function principalOf(client: string): string {
  return client.startsWith('u') ? UNARY : `client/${client}`;
}

/**
 * Principals in a run. Clients are identified by name (`c0`, `u1`, `r0`), operators by certificate.
 */
import type { Origin } from '@cashe/codec';

export const OPERATOR: Origin = { principal: 'admin/sim', address: '' };

/** Unary clients share the node's proxy sessions, so they use a single principal. */
export const UNARY = 'client/u';

/** The client that counts and clears prefixes. Its deletions do not appear as per-key calls. */
export const RANGES = 'd0';

export function principalOf(client: string): string {
  return client.startsWith('u') ? UNARY : `client/${client}`;
}

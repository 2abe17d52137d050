/** Who everybody is: a client by its name (`c0`, `u1`, `r0`), operators by their certificate. */
import type { Origin } from '@cashe/codec';

export const OPERATOR: Origin = { principal: 'admin/sim', address: '' };

/** Unary clients share the sessions of the node they call, so they are one principal (R30). */
export const UNARY = 'client/u';

/** Who counts and clears: what it removes no call of its own names. */
export const RANGES = 'd0';

export function principalOf(client: string): string {
  return client.startsWith('u') ? UNARY : `client/${client}`;
}

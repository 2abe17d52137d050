import type { AccessPolicy, Origin } from '@cashe/codec';

/** An origin for the principal, with a fixed address. */
export function originOf(principal: string): Origin {
  return { principal, address: '192.0.2.7:4000' };
}

export const anonymous: Origin = originOf('anonymous');

/** Admits clients without credentials to a node with TLS. */
export const forEverybody: AccessPolicy = {
  roles: [
    {
      name: 'all',
      grants: [
        { verb: 'read', prefix: '' },
        { verb: 'write', prefix: '' },
      ],
    },
  ],
  bindings: [{ principal: '*', role: 'all' }],
  tokens: [],
};

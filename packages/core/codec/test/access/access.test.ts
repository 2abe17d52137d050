// Compares compiled permissions with a naive model that checks every grant, and tests the special
// cases documented on AccessPolicy.
import {
  AccessChecks,
  type AccessGrant,
  type AccessPermission,
  type AccessPolicy,
  allows,
  missingPermission,
  openPolicy,
  permissionsOf,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { policies, principals } from '../support/access.js';
import { holds } from '../support/holds.js';

const targets = fc.string({ unit: fc.constantFrom('a', 'b', 'é', '𝄞'), maxLength: 4 });
const permissions = fc.constantFrom<AccessPermission>('read', 'write', 'admin', 'node');

/** A direct implementation of the rules documented on AccessPolicy. */
function expected(
  policy: AccessPolicy,
  principal: string,
  right: AccessPermission,
  target: string,
  tlsOn: boolean,
): boolean {
  const [kind = '', name = ''] = principal.split('/');
  const { roles, bindings, tokens } = policy;
  const open = roles.length === 0 && bindings.length === 0 && tokens.length === 0;
  if (kind === 'admin') return true;
  if (right === 'node' && (kind === 'node' || !tlsOn)) return true;
  if (open && tlsOn && kind === 'anonymous') return false;
  if (open) return right === 'read' || right === 'write' || !tlsOn;
  if (kind === 'token' && !tokens.some((token) => token.name === name)) return false;
  const [verb, requested] = right === 'node' ? ['admin', ''] : [right, target];
  return bindings.some(({ principal: pattern, role }) => {
    const matches = pattern.endsWith('*')
      ? principal.indexOf(pattern.slice(0, pattern.length - 1)) === 0
      : principal === pattern;
    const grants = roles.find(({ name: of }) => of === role)?.grants ?? [];
    return matches && grants.some((grant) => covers(grant, verb, requested));
  });
}

function covers(grant: AccessGrant, verb: string, target: string): boolean {
  return grant.verb === verb && Buffer.from(target).indexOf(Buffer.from(grant.prefix)) === 0;
}

function policyOf(principal: string, ...grants: readonly AccessGrant[]): AccessPolicy {
  return {
    roles: [{ name: 'role', grants }],
    bindings: [{ principal, role: 'role' }],
    tokens: [{ name: 'ci', sha256: 'a'.repeat(64) }],
  };
}

describe('permissions', () => {
  it('match a model that checks every grant', () => {
    holds(
      fc.property(
        policies,
        principals,
        permissions,
        targets,
        fc.boolean(),
        (policy, principal, right, target, tlsOn) => {
          const found = allows(policy, principal, right, target, tlsOn);
          expect(found).toBe(expected(policy, principal, right, target, tlsOn));
        },
      ),
      { numRuns: 3000 },
    );
  });

  it('follow a policy change, also back to an earlier policy', () => {
    const checks = new AccessChecks(true);
    holds(
      fc.property(fc.array(policies, { minLength: 1, maxLength: 3 }), principals, (list, who) => {
        for (const policy of [...list, ...list]) {
          for (const target of ['', 'a', 'ab', 'b']) {
            const found = checks.permissionsOf(policy, who).allows('read', target);
            expect(found).toBe(allows(policy, who, 'read', target, true));
          }
        }
      }),
    );
  });

  it('stay correct with more principals than the cache holds', () => {
    const checks = new AccessChecks(true);
    const policy = policyOf('client/c7*', { verb: 'write', prefix: 'x' });
    for (let at = 0; at < 3000; at++) {
      const right = checks.permissionsOf(policy, `client/c${at}`).allows('write', 'xy');
      expect(right).toBe(String(at).startsWith('7'));
    }
  });

  it('under an open policy with TLS allow data access to certificates, and admin to admins', () => {
    for (const right of ['read', 'write'] as const) {
      expect(allows(openPolicy, 'client/app', right, 'k', true)).toBe(true);
      expect(allows(openPolicy, 'anonymous', right, 'k', true)).toBe(false);
    }
    expect(allows(openPolicy, 'anonymous', 'admin', '', true)).toBe(false);
    expect(allows(openPolicy, 'client/app', 'admin', '', true)).toBe(false);
    expect(allows(openPolicy, 'node/n1', 'admin', '', true)).toBe(false);
    expect(allows(openPolicy, 'admin/ops', 'admin', '', true)).toBe(true);
    expect(allows(openPolicy, 'anonymous', 'admin', '', false)).toBe(true);
  });

  it('cover a prefix only when the grant covers all of it', () => {
    const policy = policyOf('client/app', { verb: 'read', prefix: 'user:' });
    const mayRead = (target: string): boolean => allows(policy, 'client/app', 'read', target, true);
    expect([mayRead('user:'), mayRead('user:1'), mayRead('user')]).toEqual([true, true, false]);
    expect([mayRead(''), mayRead('users'), mayRead('v')]).toEqual([false, false, false]);
  });

  it('of a token end when it is removed from the policy', () => {
    const policy = policyOf('token/*', { verb: 'read', prefix: '' });
    expect(allows(policy, 'token/ci', 'read', 'k', true)).toBe(true);
    expect(allows(policy, 'token/gone', 'read', 'k', true)).toBe(false);
  });

  it('for peer calls belong to nodes, and to everyone without TLS', () => {
    const policy = policyOf('client/app', { verb: 'read', prefix: '' });
    expect(allows(policy, 'node/n1', 'node', '', true)).toBe(true);
    expect(allows(policy, 'client/app', 'node', '', true)).toBe(false);
    expect(allows(policy, 'anonymous', 'node', '', false)).toBe(true);
    expect(allows(policy, 'node/n1', 'read', 'k', true)).toBe(false);
  });

  it('do not depend on how many grants there are', () => {
    const many = Array.from({ length: 64 }, (_, at): AccessGrant => {
      return { verb: 'read', prefix: `tenant-${String(at * 2).padStart(3, '0')}/` };
    });
    const found = permissionsOf(policyOf('client/app', ...many), 'client/app', true);
    for (let at = 0; at < 128; at++) {
      const key = `tenant-${String(at).padStart(3, '0')}/x`;
      expect(found.allows('read', key)).toBe(at % 2 === 0);
    }
  });
});

describe('a missing permission', () => {
  it('is described with its key or prefix, truncated if long', () => {
    expect(missingPermission('write', 'key', 'user:1')).toBe('write on key "user:1"');
    expect(missingPermission('read', 'prefix', 'user:')).toBe('read on prefix "user:"');
    expect(missingPermission('read', 'prefix', '')).toBe('read on every key');
    expect(missingPermission('admin', 'prefix', '')).toBe('admin');
    expect(missingPermission('read', 'key', 'k'.repeat(1000)).length).toBeLessThan(100);
  });
});

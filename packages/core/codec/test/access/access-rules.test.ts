// Tests each rule of validateAccessPolicy, at its limit and just beyond it.
import {
  ACCESS_BINDINGS_MAX,
  ACCESS_GRANTS_MAX,
  ACCESS_POLICY_BYTES_MAX,
  ACCESS_ROLES_MAX,
  ACCESS_TOKENS_MAX,
  type AccessGrant,
  type AccessPolicy,
  type AccessVerb,
  accessPolicyBytes,
  deriveLimits,
  FORMAT_VERSION,
  openPolicy,
  VALUE_BYTES_MAX_MIN,
  validateAccessPolicy,
} from '@cashe/codec';
import { decodeEntry, encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { policies } from '../support/access.js';
import { holds } from '../support/holds.js';

const readAll: AccessGrant = { verb: 'read', prefix: '' };
const roles = [{ name: 'reader', grants: [readAll] }];

const emptyHeader = {
  formatVersion: FORMAT_VERSION,
  clusterTimeMs: 0,
  restartLeases: false,
  envelopes: [],
  recencyHints: [],
  digest: undefined,
};

function errorOf(parts: Partial<AccessPolicy>): string | undefined {
  return validateAccessPolicy({ ...openPolicy, ...parts });
}

function hash(number: number): string {
  return number.toString(16).padStart(64, '0');
}

function bound(principal: string): string | undefined {
  return errorOf({ roles, bindings: [{ principal, role: 'reader' }] });
}

describe('a policy', () => {
  it('is valid if it follows the rules', () => {
    holds(
      fc.property(policies, (policy) => {
        expect(validateAccessPolicy(policy)).toBeUndefined();
      }),
    );
  });

  it('has a limited number of roles, grants, bindings and tokens', () => {
    const many = (count: number): AccessPolicy['roles'] =>
      Array.from({ length: count }, (_, at) => ({ name: `r${at}`, grants: [readAll] }));
    expect(errorOf({ roles: many(ACCESS_ROLES_MAX) })).toBeUndefined();
    expect(errorOf({ roles: many(ACCESS_ROLES_MAX + 1) })).toContain('more than 256');
    const grants = Array.from({ length: ACCESS_GRANTS_MAX }, (_, at): AccessGrant => {
      return { verb: 'read', prefix: `p${at}` };
    });
    expect(errorOf({ roles: [{ name: 'r', grants }] })).toBeUndefined();
    const more = [{ name: 'r', grants: [...grants, readAll] }];
    expect(errorOf({ roles: more })).toBe('role "r" has 65 grants, more than 64');
    const bindings = Array.from({ length: ACCESS_BINDINGS_MAX + 1 }, (_, at) => {
      return { principal: `client/c${at}`, role: 'reader' };
    });
    expect(errorOf({ roles, bindings: bindings.slice(1) })).toBeUndefined();
    expect(errorOf({ roles, bindings })).toContain('1025 bindings');
    const tokens = Array.from({ length: ACCESS_TOKENS_MAX + 1 }, (_, at) => {
      return { name: `t${at}`, sha256: hash(at) };
    });
    expect(errorOf({ tokens: tokens.slice(1) })).toBeUndefined();
    expect(errorOf({ tokens })).toContain('1025 tokens');
  });

  it('has a size limit', () => {
    const fat = Array.from({ length: 32 }, (_, role) => ({
      name: `r${role}`,
      grants: Array.from({ length: 16 }, (__, at): AccessGrant => {
        return { verb: 'read', prefix: `${at}:`.padEnd(1024, 'x') };
      }),
    }));
    const policy = { ...openPolicy, roles: fat };
    expect(accessPolicyBytes(policy)).toBeGreaterThan(ACCESS_POLICY_BYTES_MAX);
    expect(validateAccessPolicy(policy)).toContain(`more than ${ACCESS_POLICY_BYTES_MAX}`);
    expect(errorOf({ roles: fat.slice(2) })).toBeUndefined();
  });

  it('of maximum size fits in the smallest log entry', () => {
    const tokens = Array.from({ length: ACCESS_TOKENS_MAX }, (_, at) => {
      return { name: `${at}`.padStart(64, 't'), sha256: hash(at) };
    });
    const grants = (role: number): AccessGrant[] =>
      Array.from({ length: 22 }, (_, at): AccessGrant => {
        return { verb: 'read', prefix: `${role}:${at}`.padEnd(1024, '\u0001') };
      });
    const fat = Array.from({ length: 15 }, (_, role) => ({
      name: `r${role}`,
      grants: grants(role),
    }));
    const policy = { roles: fat, bindings: [], tokens };
    expect(validateAccessPolicy(policy)).toBeUndefined();
    expect(accessPolicyBytes(policy)).toBeGreaterThan(0.9 * ACCESS_POLICY_BYTES_MAX);
    const { entryBytesMax: room } = deriveLimits(VALUE_BYTES_MAX_MIN);
    const control = { kind: 'setAccess', policy, expectedRevision: 1 } as const;
    const header = { ...emptyHeader, control };
    const data = encodeEntry({ header, batches: [] });
    expect(data.length).toBeLessThanOrEqual(room);
    expect(data.length).toBeLessThanOrEqual(accessPolicyBytes(policy) + 256);
    expect(decodeEntry(data).header.control).toEqual(control);
  });

  it('requires names of 1 to 64 allowed characters', () => {
    for (const name of ['', 'a b', 'ä', 'a/b', 'x'.repeat(65)]) {
      expect(errorOf({ roles: [{ name, grants: [] }] })).toContain('1 to 64 of');
      expect(errorOf({ tokens: [{ name, sha256: hash(1) }] })).toContain('1 to 64 of');
    }
    expect(errorOf({ roles: [{ name: 'A.z_0-9', grants: [] }] })).toBeUndefined();
  });

  it('requires known verbs and valid key prefixes', () => {
    const granting = (grant: AccessGrant): string | undefined =>
      errorOf({ roles: [{ name: 'r', grants: [grant] }] });
    expect(granting({ verb: 'execute' as AccessVerb, prefix: '' })).toContain('read, write, admin');
    expect(granting({ verb: 'read', prefix: '\ud800' })).toContain('lone surrogate');
    expect(granting({ verb: 'read', prefix: 'é'.repeat(513) })).toContain('1026 bytes');
    expect(granting({ verb: 'read', prefix: 'é'.repeat(512) })).toBeUndefined();
  });

  it('binds valid principals, by name or with a trailing wildcard', () => {
    const good = ['anonymous', '*', 'client/app', 'client/*', 'token/ci-*', 'node/n1', 'admin/a'];
    expect(good.map(bound)).toEqual(good.map(() => undefined));
    const bad = ['', 'clients/app', 'client/', 'client', 'client/a*b', 'client/**', 'anonymous*'];
    for (const principal of [...bad, 'client/a/b', `client/${'x'.repeat(65)}`]) {
      expect(bound(principal)).toContain('it must be anonymous, or client/');
    }
  });

  it('must refer to existing roles and have no duplicates', () => {
    const binding = { principal: 'client/app', role: 'writer' };
    expect(errorOf({ roles, bindings: [binding] })).toContain('there is no role "writer"');
    const twice = { principal: 'client/app', role: 'reader' };
    expect(errorOf({ roles, bindings: [twice, twice] })).toContain('twice');
    expect(errorOf({ roles: [...roles, ...roles] })).toBe('role reader is listed twice');
    const grants = [readAll, readAll];
    expect(errorOf({ roles: [{ name: 'r', grants }] })).toContain('read on "" is listed twice');
    const token = { name: 'ci', sha256: hash(1) };
    expect(errorOf({ tokens: [token, token] })).toBe('token ci is listed twice');
    const [second, third] = ['b', 'c'].map((digit) => ({ ...token, sha256: digit.repeat(64) }));
    expect(errorOf({ tokens: [token, second] })).toBeUndefined();
    expect(errorOf({ tokens: [token, second, third] })).toContain('more than two secrets');
  });

  it('requires unique token hashes in lower-case hex', () => {
    for (const sha256 of ['', 'ab', hash(1).toUpperCase().replace('0', 'A'), 'g'.repeat(64)]) {
      expect(errorOf({ tokens: [{ name: 'ci', sha256 }] })).toContain('64 hex digits');
    }
    const tokens = ['a', 'b'].map((name) => ({ name, sha256: hash(1) }));
    expect(errorOf({ tokens })).toBe('tokens a and b have the same sha256');
  });
});

/**
 * Validates an access policy. The check runs before the policy is proposed and again in `apply`, so
 * every limit here is part of the log format: changing one requires a new FORMAT_VERSION.
 */

import { SHORT_KEY_BYTES_MAX } from '../limits.js';
import { quoted } from '../text/quoted.js';
import { isWellFormed, utf8Bytes } from '../wire/utf8.js';
import type { AccessGrant, AccessPolicy } from './access-policy.js';

export const ACCESS_ROLES_MAX = 256;
/** Maximum number of grants in one role. */
export const ACCESS_GRANTS_MAX = 64;
export const ACCESS_BINDINGS_MAX = 1024;
export const ACCESS_TOKENS_MAX = 1024;
/** Limit on the policy's encoded size, low enough that a policy always fits in one log entry. */
export const ACCESS_POLICY_BYTES_MAX: number = 512 * 1024;

/** Maximum encoding overhead of one role, grant, binding or token, excluding its strings. */
const ITEM_BYTES_MAX = 32;
const VERBS: readonly string[] = ['read', 'write', 'admin'];
const NAME = /^[A-Za-z0-9._-]{1,64}$/;
const SHA256 = /^[0-9a-f]{64}$/;
/** Matches `anonymous`, `<kind>/<name>`, or a name prefix followed by the wildcard `*`. */
const PRINCIPAL =
  /^(?:\*|anonymous|(?:node|admin|client|token)\/(?:[A-Za-z0-9._-]{1,64}|[A-Za-z0-9._-]{0,63}\*))$/;

const NAME_RULE = 'it must be 1 to 64 of A-Z a-z 0-9 . _ -';
const PRINCIPAL_RULE =
  'it must be anonymous, or client/, token/, node/ or admin/ with a name; a * may end it';

/** Returns an upper bound on the size of the encoded policy. */
export function accessPolicyBytes(policy: AccessPolicy): number {
  let bytes = ITEM_BYTES_MAX;
  for (const { name, grants } of policy.roles) {
    bytes += ITEM_BYTES_MAX + utf8Bytes(name);
    for (const { prefix } of grants) bytes += ITEM_BYTES_MAX + utf8Bytes(prefix);
  }
  for (const { principal, role } of policy.bindings) {
    bytes += ITEM_BYTES_MAX + utf8Bytes(principal) + utf8Bytes(role);
  }
  for (const { name, sha256 } of policy.tokens) {
    bytes += ITEM_BYTES_MAX + utf8Bytes(name) + utf8Bytes(sha256);
  }
  return bytes;
}

/** Returns a message for the first rule that the policy violates, or undefined if it is valid. */
export function validateAccessPolicy(policy: AccessPolicy): string | undefined {
  return countError(policy) ?? roleError(policy) ?? bindingError(policy) ?? tokenError(policy);
}

/**
 * Checks the limits on counts and size. It runs first, so that the other checks' loops are bounded.
 */
function countError(policy: AccessPolicy): string | undefined {
  const { roles, bindings, tokens } = policy;
  const counts = [
    ['roles', roles.length, ACCESS_ROLES_MAX],
    ['bindings', bindings.length, ACCESS_BINDINGS_MAX],
    ['tokens', tokens.length, ACCESS_TOKENS_MAX],
  ] as const;
  for (const [what, count, max] of counts) {
    if (count > max) return `there are ${count} ${what}, more than ${max}`;
  }
  for (const { name, grants } of roles) {
    const count = grants.length;
    if (count > ACCESS_GRANTS_MAX) {
      return `role ${quoted(name)} has ${count} grants, more than ${ACCESS_GRANTS_MAX}`;
    }
  }
  const bytes = accessPolicyBytes(policy);
  if (bytes <= ACCESS_POLICY_BYTES_MAX) return undefined;
  return `the policy has ${bytes} bytes, more than ${ACCESS_POLICY_BYTES_MAX}`;
}

function roleError({ roles }: AccessPolicy): string | undefined {
  const seen = new Set<string>();
  for (const { name, grants } of roles) {
    if (!NAME.test(name)) return `role ${quoted(name)}: ${NAME_RULE}`;
    if (seen.has(name)) return `role ${name} is listed twice`;
    seen.add(name);
    const error = grantsError(grants);
    if (error !== undefined) return `role ${name}: ${error}`;
  }
  return undefined;
}

function grantsError(grants: readonly AccessGrant[]): string | undefined {
  const seen = new Set<string>();
  for (const { verb, prefix } of grants) {
    if (!VERBS.includes(verb)) return `the verb ${quoted(verb)} must be one of ${VERBS.join(', ')}`;
    if (!isWellFormed(prefix)) return 'a prefix has a lone surrogate';
    const bytes = utf8Bytes(prefix);
    if (bytes > SHORT_KEY_BYTES_MAX)
      return `a prefix has ${bytes} bytes, more than ${SHORT_KEY_BYTES_MAX}`;
    const grant = `${verb} ${prefix}`;
    if (seen.has(grant)) return `${verb} on ${quoted(prefix)} is listed twice`;
    seen.add(grant);
  }
  return undefined;
}

function bindingError({ roles, bindings }: AccessPolicy): string | undefined {
  const names = new Set(roles.map((role) => role.name));
  const seen = new Set<string>();
  for (const { principal, role } of bindings) {
    if (!PRINCIPAL.test(principal)) {
      return `binding of ${quoted(principal)}: ${PRINCIPAL_RULE}`;
    }
    if (!names.has(role)) return `binding of ${principal}: there is no role ${quoted(role)}`;
    const binding = `${principal} ${role}`;
    if (seen.has(binding)) return `the binding of ${principal} to ${role} is listed twice`;
    seen.add(binding);
  }
  return undefined;
}

function tokenError({ tokens }: AccessPolicy): string | undefined {
  const counts = new Map<string, number>();
  const hashes = new Map<string, string>();
  for (const { name, sha256 } of tokens) {
    if (!NAME.test(name)) return `token ${quoted(name)}: ${NAME_RULE}`;
    const count = (counts.get(name) ?? 0) + 1;
    if (count > 2) return `token ${name} has more than two secrets: retire the old one first`;
    counts.set(name, count);
    if (!SHA256.test(sha256)) return `token ${name}: sha256 must be 64 hex digits in lower case`;
    // A token must identify exactly one principal.
    const other = hashes.get(sha256);
    if (other === name) return `token ${name} is listed twice`;
    if (other !== undefined) return `tokens ${other} and ${name} have the same sha256`;
    hashes.set(sha256, name);
  }
  return undefined;
}

/**
 * Types of the access control policy, which is replicated in the cluster's metadata (Raft group 0).
 */
import { CodecError } from '../errors.js';

/** `admin` covers membership, settings, the access policy, clear and backup. */
export type AccessVerb = 'read' | 'write' | 'admin';

/**
 * A permission on all keys that start with `prefix`. The empty prefix covers every key and, for
 * `admin`, every administrative operation.
 */
export interface AccessGrant {
  readonly verb: AccessVerb;
  readonly prefix: string;
}

export interface AccessRole {
  readonly name: string;
  readonly grants: readonly AccessGrant[];
}

/** Gives a role to principals: `client/app`, `token/ci`, `anonymous`, or `client/*`. */
export interface AccessBinding {
  readonly principal: string;
  readonly role: string;
}

/** A bearer token; its principal is `token/<name>`. A name may have two, the older one first. */
export interface AccessToken {
  readonly name: string;
  /** SHA-256 of the token as 64 hex digits. The token itself is never stored. */
  readonly sha256: string;
}

/**
 * A policy without roles, bindings and tokens is open. Without TLS, everybody may then do
 * everything. With TLS, every certificate may read and write, and `anonymous` may do nothing. Under
 * any other policy a principal has the permissions of the roles bound to it. Regardless of the
 * policy, `admin/*` has every permission and `node/*` has the permissions that nodes need.
 */
export interface AccessPolicy {
  readonly roles: readonly AccessRole[];
  readonly bindings: readonly AccessBinding[];
  readonly tokens: readonly AccessToken[];
}

/** The shape of `cashe.v1.AccessPolicy`. */
interface PolicyMessage<Verb = number> {
  roles: { name: string; grants: { verb: Verb; prefix: string }[] }[];
  bindings: AccessBinding[];
  tokens: AccessToken[];
}

const verbNumbers = { read: 1, write: 2, admin: 3 } as const;
const verbs = Object.keys(verbNumbers) as readonly AccessVerb[];

export function policyMessage({ roles, bindings, tokens }: AccessPolicy): PolicyMessage<1 | 2 | 3> {
  return {
    roles: roles.map(({ name, grants }) => ({
      name,
      grants: grants.map(({ verb, prefix }) => ({ verb: verbNumbers[verb], prefix })),
    })),
    bindings: bindings.map(({ principal, role }) => ({ principal, role })),
    tokens: tokens.map(({ name, sha256 }) => ({ name, sha256 })),
  };
}

/** Throws a CodecError for an unknown verb. Other checks are left to validateAccessPolicy. */
export function policyOf({ roles, bindings, tokens }: PolicyMessage): AccessPolicy {
  return {
    roles: roles.map(({ name, grants }) => ({
      name,
      grants: grants.map(({ verb, prefix }) => ({ verb: verbOf(verb), prefix })),
    })),
    bindings: bindings.map(({ principal, role }) => ({ principal, role })),
    tokens: tokens.map(({ name, sha256 }) => ({ name, sha256 })),
  };
}

function verbOf(number: number): AccessVerb {
  const verb = verbs.find((one) => verbNumbers[one] === number);
  if (verb !== undefined) return verb;
  throw new CodecError(
    `the verb of a grant is ${number}; VERB_READ, VERB_WRITE and VERB_ADMIN are allowed`,
  );
}

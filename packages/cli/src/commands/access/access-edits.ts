/** The policy edits of `cashe access`, as pure functions from a policy to a new policy. */
import type { AccessGrant, AccessPolicy, AccessToken } from '@cashe/codec';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

export type PolicyEdit = (policy: AccessPolicy) => AccessPolicy;

/** Adds a token or replaces all its secrets, and binds it to the roles. */
export function withToken(name: string, sha256: string, roles: readonly string[]): PolicyEdit {
  return (policy) => {
    const others = policy.tokens.filter((token) => token.name !== name);
    const added = { ...policy, tokens: [...others, { name, sha256 }] };
    return roles.reduce<AccessPolicy>(
      (next, role) => withBinding(`token/${name}`, role)(next),
      added,
    );
  };
}

/** Gives a token a second secret. */
export function withSecondSecret(name: string, sha256: string): PolicyEdit {
  return (policy) => {
    if (secretsOf(policy, name).length > 1) {
      const message = `token ${name} has two secrets: first run cashe access token retire ${name}`;
      throw new CommandError(exitCodes.refused, message);
    }
    return { ...policy, tokens: [...policy.tokens, { name, sha256 }] };
  };
}

export function withoutOldSecret(name: string): PolicyEdit {
  return (policy) => {
    const [older, newer] = secretsOf(policy, name);
    if (newer === undefined) throw missing('second secret of token', name);
    return { ...policy, tokens: policy.tokens.filter((token) => token !== older) };
  };
}

function secretsOf({ tokens }: AccessPolicy, name: string): AccessToken[] {
  const secrets = tokens.filter((token) => token.name === name);
  if (secrets.length === 0) throw missing('token', name);
  return secrets;
}

/** Also removes the token's bindings, so that a later token of that name does not inherit them. */
export function withoutToken(name: string): PolicyEdit {
  return (policy) => {
    const tokens = policy.tokens.filter((token) => token.name !== name);
    if (tokens.length === policy.tokens.length) throw missing('token', name);
    const bindings = policy.bindings.filter(({ principal }) => principal !== `token/${name}`);
    return { ...policy, tokens, bindings };
  };
}

/** Creates the role, or replaces its grants. */
export function withRole(name: string, grants: readonly AccessGrant[]): PolicyEdit {
  return (policy) => {
    const others = policy.roles.filter((role) => role.name !== name);
    return { ...policy, roles: [...others, { name, grants }] };
  };
}

/** Removes the role and its bindings. */
export function withoutRole(name: string): PolicyEdit {
  return (policy) => {
    const roles = policy.roles.filter((role) => role.name !== name);
    if (roles.length === policy.roles.length) throw missing('role', name);
    const bindings = policy.bindings.filter(({ role }) => role !== name);
    return { ...policy, roles, bindings };
  };
}

export function withBinding(principal: string, role: string): PolicyEdit {
  return (policy) => {
    const isThere = policy.bindings.some(
      (binding) => binding.principal === principal && binding.role === role,
    );
    if (isThere) return policy;
    return { ...policy, bindings: [...policy.bindings, { principal, role }] };
  };
}

export function withoutBinding(principal: string, role: string): PolicyEdit {
  return (policy) => {
    const bindings = policy.bindings.filter(
      (binding) => binding.principal !== principal || binding.role !== role,
    );
    if (bindings.length === policy.bindings.length)
      throw missing('binding', `${principal} ${role}`);
    return { ...policy, bindings };
  };
}

function missing(what: string, name: string): CommandError {
  return new CommandError(exitCodes.negative, `the policy has no ${what} ${name}`);
}

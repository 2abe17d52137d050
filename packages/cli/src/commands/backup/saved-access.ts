/** `--with-access`: reads the access policy for a backup, and applies it after a restore. */
import { type AccessPolicy, isOpenPolicy, policyMessage, policyOf } from '@cashe/codec';
import type { AccessPolicy as SavedPolicy } from '@cashe/proto';
import { tokenSha256 } from '@cashe/server/operator';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { withBinding } from '../access/access-edits.js';

interface AccessPlan {
  /** The credentials that the cluster accepts until then. */
  readonly caller: CallOptions;
  /** The names of the tokens that have a secret which the backup lacks. */
  readonly revoked: readonly string[];
  /** The names of the tokens that have a secret which only the backup has. */
  readonly returning: readonly string[];
  apply(): Promise<void>;
}

export async function policyWithHashes(api: ClusterApi): Promise<SavedPolicy> {
  return policyMessage((await api.getAccess(true)).policy);
}

/**
 * Fails unless the caller is an admin. A new cluster without TLS knows no token, and lets nobody
 * give up their own admin permission. So `anonymous` installs the policy with a binding for itself,
 * which the given token then removes.
 */
export async function planAccess(
  open: OpenCluster,
  options: CallOptions & { readonly dryRun?: boolean },
  saved: SavedPolicy | undefined,
): Promise<AccessPlan> {
  if (!saved) refuse('the backup has no access policy, which only backup --with-access saves');
  const policy = policyOf(saved);
  if (isOpenPolicy(policy)) refuse("the backup's policy is open to all; leave out --with-access");
  const anonymous = { ...options, token: undefined };
  const read = (caller: CallOptions) => withCluster(open, caller, (api) => api.getAccess(true));
  const write = (caller: CallOptions, next: AccessPolicy, revision: number): Promise<number> =>
    withCluster(open, caller, (api) => api.setAccess(next, revision));
  const current = await read(options).catch(async (error: unknown) => {
    const isUnknown = error instanceof CommandError && error.code === 'UNAUTHENTICATED';
    const found = isUnknown && !options.tls && (await read(anonymous).catch(() => undefined));
    if (found && isOpenPolicy(found.policy)) return found;
    throw error;
  });
  const caller = !options.tls && isOpenPolicy(current.policy) ? anonymous : options;
  const revoked = tokensOnlyIn(current.policy, policy);
  // A cluster without a policy has revoked nothing, so only a dry run lists its tokens.
  const isListed = options.dryRun || !isOpenPolicy(current.policy);
  const returning = isListed ? tokensOnlyIn(policy, current.policy) : [];
  if (caller === options || adminRoleOf(policy, 'anonymous') !== undefined) {
    return {
      caller,
      revoked,
      returning,
      apply: async () => void (await write(caller, policy, current.revision)),
    };
  }
  const secret = typeof options.token === 'function' ? options.token() : options.token;
  const token = policy.tokens.find(({ sha256 }) => secret && sha256 === tokenSha256(secret));
  const role = token && adminRoleOf(policy, `token/${token.name}`);
  if (!role) refuse("the backup's policy would lock you out; pass the token of one of its admins");
  const apply = async (): Promise<void> => {
    const revision = await write(caller, withBinding('anonymous', role)(policy), current.revision);
    await write(options, policy, revision).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      const advice = `anyone may still be an admin, so run: cashe access unbind anonymous ${role}`;
      throw new CommandError(error.exitCode, `${error.message}; ${advice}`);
    });
  };
  return { caller, revoked, returning, apply };
}

function tokensOnlyIn(policy: AccessPolicy, other: AccessPolicy): string[] {
  const lost = policy.tokens.filter(
    ({ name, sha256 }) => !other.tokens.some((one) => one.name === name && one.sha256 === sha256),
  );
  return [...new Set(lost.map(({ name }) => name))];
}

function adminRoleOf({ bindings, roles }: AccessPolicy, name: string): string | undefined {
  const own = bindings.filter(({ principal }) =>
    principal.endsWith('*') ? name.startsWith(principal.slice(0, -1)) : principal === name,
  );
  return roles
    .filter(({ grants }) => grants.some(({ prefix, verb }) => verb === 'admin' && prefix === ''))
    .find((role) => own.some((binding) => binding.role === role.name))?.name;
}

function refuse(message: string): never {
  throw new CommandError(exitCodes.refused, message);
}

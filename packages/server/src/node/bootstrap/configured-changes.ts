/**
 * Decides what a node's replicated options ask of the cluster. Only a value that has changed since
 * the node's previous start is a request, so that a restart never undoes `cashe config set`.
 */
import {
  type AccessPolicy,
  changeableSettings,
  isOpenPolicy,
  type SettingName,
  type Settings,
} from '@cashe/codec';
import type { GivenSettings, NodeOptions } from '../../config/options.js';

/** The replicated options of a node. Its identity file stores those that have been dealt with. */
export interface Configured {
  readonly settings: GivenSettings;
  readonly groups: number;
  /** Undefined until the node's policy has been compared with the cluster's for the first time. */
  readonly access?: AccessPolicy | undefined;
  /** The node has been upgraded from a release whose default was lease reads. */
  readonly inheritsLeases?: boolean;
}

export type ReplicatedOptions = Pick<NodeOptions, 'settings' | 'keyGroups' | 'access'>;

export function configuredBy({ settings, keyGroups, access }: ReplicatedOptions): Configured {
  return { settings, groups: keyGroups, access };
}

/** The record of a node that has none yet. Nobody knows how old its values are, so none is new. */
export function firstRecord(options: ReplicatedOptions, initialPolicy: AccessPolicy): Configured {
  const isInitial = isSamePolicy(options.access, initialPolicy);
  return { ...configuredBy(options), access: isInitial ? options.access : undefined };
}

/** The settings that `given` specifies, and that have another value or none in `other`. */
export function differingFrom(given: GivenSettings, other: Partial<Settings>): SettingName[] {
  return changeableSettings.filter((name) => (given[name] ?? other[name]) !== other[name]);
}

/** Removing the policy from the options is no change, because it must not open the cluster. */
export function hasNewPolicy(given: AccessPolicy, previous: AccessPolicy | undefined): boolean {
  return !isOpenPolicy(given) && (previous === undefined || !isSamePolicy(given, previous));
}

/**
 * What to do with a changed policy. It replaces only the policy that it was edited from, because it
 * could otherwise delete a token that `cashe access` has added, or bring back a revoked one.
 */
export function policyAction(
  given: AccessPolicy,
  previous: AccessPolicy | undefined,
  cluster: { readonly policy: AccessPolicy; readonly revision: number },
): 'none' | 'replace' | 'warn' | 'conflict' {
  if (isSamePolicy(given, cluster.policy)) return 'none';
  if (previous === undefined) {
    return cluster.revision === 1 && isOpenPolicy(cluster.policy) ? 'replace' : 'warn';
  }
  if (isSamePolicy(previous, cluster.policy)) return 'replace';
  const [after, before, actual] = [itemsOf(given), itemsOf(previous), itemsOf(cluster.policy)];
  const edited = [...after, ...before].filter((item) => after.has(item) !== before.has(item));
  return edited.every((item) => actual.has(item) === after.has(item)) ? 'none' : 'conflict';
}

function isSamePolicy(one: AccessPolicy, other: AccessPolicy): boolean {
  const [items, others] = [itemsOf(one), itemsOf(other)];
  return items.size === others.size && [...items].every((item) => others.has(item));
}

function itemsOf({ roles, bindings, tokens }: AccessPolicy): ReadonlySet<string> {
  return new Set([
    ...roles.flatMap(({ name, grants }) => [
      `role ${name}`,
      ...grants.map(({ verb, prefix }) => `grant ${name} ${verb} ${prefix}`),
    ]),
    ...bindings.map(({ principal, role }) => `binding ${principal} ${role}`),
    ...tokens.map(({ name, sha256 }) => `token ${name} ${sha256}`),
  ]);
}

/**
 * Compares a node's replicated options with those of its earlier starts. A start that lacks an
 * option leaves the record of that option as it is.
 */
import { type AccessPolicy, type EditPosition, isOpenPolicy, openPolicy } from '@cashe/codec';
import { type ConfigurationRequest, hashesOf } from '@cashe/host';
import type { GivenSettings, NodeOptions } from '../../config/options.js';
import { type HiddenValues, hiddenAfter } from './hidden-values.js';

/** The last value of each replicated option that the cluster accepted, in the identity file. */
export interface Configured {
  readonly settings: GivenSettings;
  readonly groups: number;
  /** Absent if 0.14.0 stopped before it had compared the policy with the cluster's. */
  readonly access?: AccessPolicy | undefined;
  /** The latest edit of each option that the node has passed. */
  readonly seen?: readonly EditPosition[];
  /** The keys whose edits later starts have submitted. The cluster may have applied them. */
  readonly submitted?: readonly string[];
  readonly hidden?: HiddenValues;
}

export type ReplicatedOptions = Pick<
  NodeOptions,
  'settings' | 'keyGroups' | 'access' | 'omittedAccess' | 'layers'
>;

export function configuredBy(
  options: ReplicatedOptions,
  previous: Configured | undefined,
  seen: readonly EditPosition[],
): Configured {
  const { settings, keyGroups, access } = options;
  const given = hashesOf({ settings, policy: access });
  return {
    settings: { ...previous?.settings, ...settings },
    groups: keyGroups === 1 ? (previous?.groups ?? 1) : keyGroups,
    access: isOpenPolicy(access) ? (previous?.access ?? access) : access,
    seen,
    submitted: previous?.submitted?.filter((key) => !given.has(key)) ?? [],
    hidden: hiddenAfter(options, previous?.hidden),
  };
}

export function requestOf(
  { settings, access: policy, omittedAccess: omitted }: ReplicatedOptions,
  previous: Configured | undefined,
  { isNewMember, nodeUid }: { readonly isNewMember: boolean; readonly nodeUid: string },
): ConfigurationRequest {
  const node = { settings, policy, omitted, nodeUid, seen: previous?.seen ?? [] };
  if (previous === undefined)
    return { ...node, edited: [], start: isNewMember ? 'join' : 'upgrade' };
  const before = hashesOf({ settings: previous.settings, policy: previous.access ?? openPolicy });
  const edited = [...hashesOf(node)].filter(([key, hash]) => hash !== before.get(key));
  return { ...node, edited: edited.map(([key]) => key), start: 'restart' };
}

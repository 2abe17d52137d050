/**
 * Decides what a starting node's configuration changes in the cluster. An option that the node
 * lacks takes no part in that. See docs/internals/membership.md#configuration.
 *
 * A cluster from before format 25 has no declaration. The first node to start declares its own
 * options, applies none of them, and marks every value that neither they nor the bootstrap explain.
 */
import {
  ACCESS_KEY,
  type AccessPolicy,
  bootstrapSettings,
  changedSettings,
  type Declaration,
  declarableSettings,
  type EditPosition,
  hasPolicyEdit,
  intendedSettings,
  isOpenPolicy,
  isSamePolicy,
  type NodeConfiguration,
  noDeclaration,
  openPolicy,
  type Settings,
  type SettingsChanges,
  settingRules,
} from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import type { ConfigurationRequest } from '../ports.js';
import {
  conflictText,
  type Difference,
  differenceText,
  mismatchText,
  omittedText,
  stated,
} from './configuration-advice.js';
import { hashesOf, placedOptions, withEdits } from './edit-history.js';

/** What the cluster was bootstrapped with. */
export interface InitialConfiguration {
  readonly settings: Settings;
  readonly access: AccessPolicy;
  readonly formatVersion: number;
}

export interface ClusterConfiguration {
  readonly genesis: InitialConfiguration;
  readonly settings: Settings;
  readonly policy: AccessPolicy;
  /** Undefined in the data of a release before format 25. */
  readonly declaration?: Declaration | undefined;
}

export interface ConfigurationPlan {
  readonly changes: SettingsChanges;
  readonly replacesPolicy: boolean;
  /** Undefined if there is nothing to log. */
  readonly declaration: Declaration | undefined;
  /** Describes each value of the node that is not in effect afterwards. */
  readonly warnings: readonly string[];
  /** The latest edit of each option that the node has passed afterwards. */
  readonly seen: readonly EditPosition[];
}

/** A cluster of an older format got `lru` and lease reads although nobody had asked for them. */
const SAFE_DEFAULTS_FORMAT = 24;

export function configurationOf(
  store: StateMachine,
  genesis: InitialConfiguration,
): ClusterConfiguration {
  const [settings, policy] = [store.settings(), store.access()];
  return { genesis, settings, policy, declaration: store.declaration() };
}

/** Returns the reason if the node must not start. */
export function planConfiguration(
  request: ConfigurationRequest,
  actual: ClusterConfiguration,
): ConfigurationPlan | string {
  const isFirst = actual.declaration === undefined;
  const upgrade = isFirst ? withoutOldDefaults(request, actual) : {};
  const settings = changedSettings(intendedSettings(actual.settings), upgrade);
  const cluster = { ...actual, settings };
  const mismatch = request.start === 'restart' ? undefined : mismatchError(request, cluster);
  if (mismatch !== undefined) return mismatch;
  const initial = overlaid(cluster.genesis, { settings: upgrade, policy: openPolicy });
  const last = actual.declaration ?? emptyDeclaration(overlaid(initial, request), cluster);
  const initialHashes = hashesOf({ settings: initial.settings, policy: initial.access });
  const placed = placedOptions(request, last.edits, initialHashes);
  const edited = placed.filter(({ isNew }) => isNew).map(({ key }) => key);
  const differing = differences(request, cluster);
  const wanted = differing.filter(({ key }) => edited.includes(key));
  const applied = wanted.filter(({ key }) => !last.overridden.includes(key));
  // A setting yields to a command. A policy cannot, because the edit may revoke access.
  const conflict = wanted.find((one) => one.key === ACCESS_KEY && !applied.includes(one));
  const before = overlaid(initial, last).access;
  const isNoted = !isFirst && hasPolicyEdit(cluster.policy, before, request.policy);
  if (conflict !== undefined && !isNoted) return conflictText(conflict);
  const replacesPolicy = applied.some(({ key }) => key === ACCESS_KEY);
  const dropped = request.omitted.find((list) => cluster.policy[list].length > 0);
  if (replacesPolicy && dropped !== undefined) return omittedText(dropped);

  const keys = isFirst ? placed.map(({ key }) => key) : edited;
  const edits = withEdits(last.edits, request, keys);
  const hashes = hashesOf(request);
  const latest = (key: string): string | undefined =>
    edits.findLast((one) => one.key === key)?.hash ?? initialHashes.get(key);
  // For the policy, only an edit counts: an unchanged one may equal a command's by a revocation.
  const hasCaughtUp = (key: string): boolean =>
    (key === ACCESS_KEY ? keys.includes(key) : hashes.has(key)) &&
    hashes.get(key) === latest(key) &&
    differing.every((one) => one.key !== key);
  const overridden = last.overridden.filter((key) => !hasCaughtUp(key));
  const declaration: Declaration = {
    revision: last.revision + 1,
    settings: { ...last.settings, ...settingsAmong(request, keys) },
    policy: keys.includes(ACCESS_KEY) ? request.policy : last.policy,
    removed: last.removed.filter((key) => !keys.includes(key)),
    overridden,
    edits,
  };
  const isNews = isFirst || keys.length > 0 || overridden.length < last.overridden.length;
  const passed = placedOptions(request, edits, initialHashes);
  const appliedKeys = applied.map(({ key }) => key);
  return {
    changes: { ...upgrade, ...settingsAmong(request, appliedKeys) },
    replacesPolicy,
    declaration: isNews ? declaration : undefined,
    warnings: differing.filter((one) => !applied.includes(one)).map(differenceText),
    seen: [
      ...request.seen.filter(({ key }) => !hashes.has(key)),
      ...passed.flatMap(({ key, number }) => (number > 0 ? [{ key, number }] : [])),
    ],
  };
}

/** A node without an earlier start makes no edit, because its file may be an old one. */
export function mismatchError(
  node: NodeConfiguration,
  cluster: ClusterConfiguration,
): string | undefined {
  const { genesis, declaration = noDeclaration } = cluster;
  const declared = overlaid(genesis, declaration);
  const unknown = differences(node, cluster).filter(({ name, key, wanted }) => {
    if (name === undefined) return !isSamePolicy(node.policy, declared.access);
    return wanted !== declared.settings[name] && !declaration.overridden.includes(key);
  });
  return unknown.length > 0 ? mismatchText(unknown) : undefined;
}

/** Describes the settings of a running node that are not in effect, for its status. */
export function settingNotices(nodeId: string, given: SettingsChanges, actual: Settings): string[] {
  const policy = openPolicy;
  return differences({ settings: given, policy }, { settings: actual, policy }).map(
    (one) => `In the configuration that ${nodeId} was started with, ${stated(one)}.`,
  );
}

/** The node's options that are not in effect. */
function differences(
  node: NodeConfiguration,
  cluster: Pick<ClusterConfiguration, 'settings' | 'policy'>,
): Difference[] {
  const settings = intendedSettings(cluster.settings);
  const found = declarableSettings.flatMap((name): Difference[] => {
    const [key, wanted, actual] = [settingRules[name].key, node.settings[name], settings[name]];
    return (wanted ?? actual) === actual ? [] : [{ name, key, wanted, actual }];
  });
  const hasPolicy = isOpenPolicy(node.policy) || isSamePolicy(node.policy, cluster.policy);
  return hasPolicy ? found : [...found, { key: ACCESS_KEY }];
}

function settingsAmong({ settings }: NodeConfiguration, keys: readonly string[]): SettingsChanges {
  const names = declarableSettings.filter((name) => keys.includes(settingRules[name].key));
  return Object.fromEntries(names.map((name) => [name, settings[name]]));
}

/** Takes the options that `given` lacks from `initial`. */
function overlaid(initial: InitialConfiguration, given: NodeConfiguration): InitialConfiguration {
  const access = isOpenPolicy(given.policy) ? initial.access : given.policy;
  return { ...initial, settings: changedSettings(initial.settings, given.settings), access };
}

/** Without a declaration, any value but the expected one may come from a command. */
function emptyDeclaration(
  { settings, access }: InitialConfiguration,
  cluster: ClusterConfiguration,
): Declaration {
  const [expected, actual] = [hashesOf({ settings, policy: access }), hashesOf(cluster)];
  const keys = new Set([...expected.keys(), ...actual.keys()]);
  const overridden = [...keys].filter((key) => expected.get(key) !== actual.get(key));
  return { ...noDeclaration, overridden };
}

/** Replaces the unsafe defaults of an early release with the node's values or today's defaults. */
function withoutOldDefaults(
  { settings: given, start }: ConfigurationRequest,
  { genesis, settings }: ClusterConfiguration,
): SettingsChanges {
  if (genesis.formatVersion >= SAFE_DEFAULTS_FORMAT) return {};
  const defaults = bootstrapSettings({ entriesMax: settings.entriesMax });
  const { eviction = defaults.eviction, reads = defaults.reads } = given;
  const both = [genesis.settings, settings];
  const hasLru = both.every((one) => one.eviction === 'lru') && eviction !== 'lru';
  // If the node has run a later release, leases have been turned off, and then on again by choice.
  const hasLeases = start === 'upgrade' && both.every((one) => one.reads === 'lease');
  return { ...(hasLru && { eviction }), ...(hasLeases && reads !== 'lease' && { reads }) };
}

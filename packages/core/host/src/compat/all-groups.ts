/**
 * In releases before 0.6.0, a command fails if its keys are in several shards. For their SDKs and
 * nodes, the first split must keep together the keys of every command, however rare. See
 * docs/internals/sharding.md#learning.
 *
 * So with one shard, nodes also remember the families of all commands. Once a client whose hello
 * lacks `runs_across_shards` has connected, or while a member is older than 0.6.0, they report them
 * until `cluster.key_use` has them. That setting only grows, so lost or repeated reports are
 * harmless. The first split applies its key groups and clears it.
 */
import {
  type Bytes,
  databasesOf,
  decodeKeyUse,
  FeatureFormat,
  familyOf,
  groupText,
  hashTag,
  KeyGroups,
  type KeyUse,
  maskedKey,
  noKeyUse,
  OLDER_SDK,
  type UsedKey,
} from '@cashe/codec';
import type { StateMachine } from '@cashe/store';

type Meta = Pick<StateMachine, 'nodes' | 'settings' | 'slots'>;

const SPANS_SHARDS = 'slower across shards, and an error in SDKs before 0.6.0';

export function needsAllGroups(meta: Meta, { failures }: KeyUse): boolean {
  return failures.includes(OLDER_SDK) || hasOlderNode(meta);
}

function hasOlderNode(meta: Meta): boolean {
  return meta.nodes().some((node) => node.formatVersionMax < FeatureFormat.gathering);
}

/** Whether a recorded command fails across shards in this release too. */
export function alwaysFails(failure: string): boolean {
  return /^(flushdb|flushall|function) in a script or transaction:/.test(failure);
}

/** What one command teaches. */
export function useOf(command: string, keys: readonly UsedKey[], known: KeyGroups): KeyUse {
  const family = familyOf(keys, known);
  if (family !== undefined) return { ...noKeyUse, groups: new KeyGroups([family]) };
  const names = keys.slice(0, 2).map(({ tag }) => maskedKey(tag));
  const remedy = `only the key group ${databasesOf(keys)} would keep them together`;
  const failure = `${command} on keys without a pattern: ${names.join(' ')}; ${remedy}`;
  return { ...noKeyUse, failures: [failure] };
}

/**
 * What a write of an SDK before 0.5.0 teaches.
 *
 * No rule can order SDK 0.3.0's calls on several slots, because it holds back a redirected call
 * without telling any node. So `cluster.key_use` also records which learned key groups such clients
 * have written to, and a split leaves those out.
 */
export function withholding({ groups, withheld }: KeyUse, key: Bytes, database: number): KeyUse {
  const tag = hashTag(key);
  const rule = groups.ruleOf(tag, database);
  if (rule === undefined || withheld.ruleOf(tag, database) !== undefined) return noKeyUse;
  return { ...noKeyUse, withheld: new KeyGroups([[rule]]) };
}

/** What the plan of a split with these groups says about the recorded commands. */
export function findingsOf(
  meta: Meta,
  use: KeyUse,
  groups: KeyGroups,
): { failures: string[]; warnings: string[] } {
  const ignored = use.groups.patterns.filter((patterns) => !groups.keepsTogether(patterns));
  const spanning = [
    ...use.failures.filter((one) => one !== OLDER_SDK && !isRemedied(one, groups)),
    ...ignored.map((one) => `commands on the keys ${groupText(one)}`),
  ];
  const fails = (command: string): boolean => hasOlderNode(meta) || alwaysFails(command);
  const isApplied = use.failures.includes(OLDER_SDK) && ignored.length < use.groups.groups.length;
  return {
    failures: spanning.filter(fails),
    warnings: [
      ...(isApplied ? [OLDER_SDK] : []),
      ...spanning.filter((one) => !fails(one)).map((one) => `${SPANS_SHARDS}: ${one}`),
      ...withheldWarnings(meta),
    ],
  };
}

/** Whether the operator has since added the group that the failure names. */
function isRemedied(failure: string, groups: KeyGroups): boolean {
  const named = /; only the key group ((?:db=\d+ )+)would/.exec(failure)?.[1]?.match(/\d+/g);
  return !!named && groups.keepsTogether(named.map((text) => ({ kind: 'database', text })));
}

/** Names the learned groups that a split leaves out for the sake of old SDKs. */
export function withheldWarnings(meta: Meta): string[] {
  return decodeKeyUse(meta.settings().keyUse)
    .withheld.patterns.filter((patterns) => !meta.slots.keys.groups.keepsTogether(patterns))
    .map(
      (patterns) =>
        `the key group ${groupText(patterns)} is left out because an SDK before 0.5.0 has ` +
        'written its keys: upgrade that SDK and add the group to cluster.key_groups',
    );
}

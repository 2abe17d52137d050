/**
 * The messages about a node's configuration. Each error offers a way out that needs no running
 * node, because all nodes may have been restarted with the same file.
 */
import {
  type ChangeableSetting,
  formatKeyspaceEvents,
  NO_KEY_GROUPS,
  type PolicyList,
  type SettingValue,
} from '@cashe/codec';

/** A value of a node that the cluster lacks. The access policy has only a key. */
export interface Difference {
  readonly key: string;
  readonly name?: ChangeableSetting;
  readonly wanted?: SettingValue | undefined;
  readonly actual?: SettingValue;
}

export function conflictText(difference: Difference): string {
  const cause = 'the cluster has been changed separately since the last edit of this configuration';
  return `${cause}: ${withAdvice([difference])}`;
}

export function mismatchText(differences: readonly Difference[]): string {
  const cause = "the configuration of a new or upgraded node must match the cluster's";
  return `${cause}: ${withAdvice(differences)}`;
}

export function omittedText(list: PolicyList): string {
  return (
    `the policy lacks access.${list}, so it would remove all ${list}. To start this node, ` +
    `add them to its configuration, or remove them on purpose with access.${list}: []`
  );
}

export function differenceText(difference: Difference): string {
  return `${stated(difference)}: ${keeping(difference)} here, or ${changing(difference)}`;
}

function withAdvice(differences: readonly Difference[]): string {
  const all = (text: (one: Difference) => string): string => differences.map(text).join(', and ');
  return (
    `${all(stated)}. To keep what the cluster has, ${all(keeping)} in this node's configuration. ` +
    `To change the cluster, ${all(changing)}, and start this node again. If too few nodes run ` +
    'for that, first start them the other way'
  );
}

export function stated({ key, name, wanted, actual }: Difference): string {
  if (name === undefined) return "access is not the cluster's policy";
  return `${key} is ${shown(name, wanted)}, but the cluster has ${shown(name, actual)}`;
}

function keeping({ key, name, actual }: Difference): string {
  if (name === undefined) return 'remove access.roles, access.bindings and access.tokens';
  return `set ${key} to ${shown(name, actual)}`;
}

function changing({ key, name, wanted }: Difference): string {
  if (name === undefined) return 'give it this policy with `cashe access set`';
  return `run \`cashe config set ${key} ${shown(name, wanted)}\``;
}

/** Returns a word that means the value both in a shell and in YAML. */
function shown(name: ChangeableSetting, value: SettingValue | undefined): string {
  let text = String(value);
  if (name === 'notifyKeyspaceEvents') text = formatKeyspaceEvents(Number(value));
  if (name === 'keyGroups') text ||= NO_KEY_GROUPS;
  return /^[\w-]+$/.test(text) ? text : `'${text}'`;
}

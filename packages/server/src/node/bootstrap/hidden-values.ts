/**
 * A flag or a variable hides the file's value of its option. If a later start lacks the flag,
 * nobody has edited that value, so the start counts as lacking the option.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type AccessPolicy,
  isOpenPolicy,
  openPolicy,
  POLICY_LISTS,
  type SettingName,
  settingRules,
} from '@cashe/codec';
import type { NodeOptions } from '../../config/options.js';

type LayeredOptions = Pick<NodeOptions, 'settings' | 'access' | 'omittedAccess' | 'layers'>;

/** Values as JSON, by option and source, as in `cache.capacity file`. */
export type HiddenValues = Readonly<Record<string, string>>;

/** The keys of the options whose value an earlier start hid, and that has not changed since. */
export function uncoveredKeys({ layers }: LayeredOptions, hidden: HiddenValues = {}): string[] {
  return Object.entries(layers).flatMap(([key, [top]]) =>
    top && hidden[`${key} ${top.from}`] === JSON.stringify(top.value) ? key : [],
  );
}

/** A source that the start lacks keeps its record. */
export function hiddenAfter(options: LayeredOptions, before: HiddenValues = {}): HiddenValues {
  const uncovered = uncoveredKeys(options, before);
  const hidden = { ...before };
  for (const [key, layers] of Object.entries(options.layers)) {
    const inUse = uncovered.includes(key) ? undefined : JSON.stringify(layers[0]?.value);
    for (const { from, value } of layers) {
      if (JSON.stringify(value) === inUse) delete hidden[`${key} ${from}`];
      else hidden[`${key} ${from}`] = JSON.stringify(value);
    }
  }
  return hidden;
}

/** Returns an error if that would drop an edit of the policy, which may revoke access. */
export function withoutUncovered<Options extends LayeredOptions>(
  options: Options,
  previous: { readonly hidden?: HiddenValues; readonly access?: AccessPolicy | undefined } = {},
): Options | string {
  const keys = uncoveredKeys(options, previous.hidden);
  const kept = Object.entries(options.settings).filter(
    ([name]) => !keys.includes(settingRules[name as SettingName].key),
  );
  const rest = { ...options, settings: Object.fromEntries(kept) };
  const lists = POLICY_LISTS.filter((list) => keys.includes(`access.${list}`));
  if (lists.length === 0 || isOpenPolicy(options.access)) return rest;
  const edited = POLICY_LISTS.find(
    (list) =>
      !lists.includes(list) && !isDeepStrictEqual(options.access[list], previous.access?.[list]),
  );
  if (edited === undefined) return { ...rest, access: openPolicy, omittedAccess: [] };
  return (
    `access.${edited} has changed, but access.${lists[0]} has a value that an earlier start ` +
    'overrode. To start this node, give it that override again, or edit the value too'
  );
}

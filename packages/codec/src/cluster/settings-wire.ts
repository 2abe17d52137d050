/** Strict codec of `cashe.v1.SettingsChanges`, as stored in log entries. */
import { CodecError } from '../errors.js';
import { seenOnce, UINT32_MAX, type WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';
import {
  type ChangeableSetting,
  changeableSettings,
  type SettingsChanges,
  type SettingValue,
  settingNumber,
  settingRules,
  settingValue,
} from './settings.js';

/** Upper bound on the encoded size with every field set. */
export const SETTINGS_CHANGES_BYTES_MAX: number = 12 * changeableSettings.length;

export function writeSettingsChanges(writer: WireWriter, changes: SettingsChanges): void {
  for (const name of changeableSettings) {
    const value = changes[name];
    if (value === undefined) continue;
    writer.uintAlways(settingRules[name].field, settingNumber(name, value));
  }
}

export function readSettingsChanges(reader: WireReader): SettingsChanges {
  const changes: Partial<Record<ChangeableSetting, SettingValue>> = {};
  let seen = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    seen = seenOnce(seen, tag);
    const name = changeableSettings.find((one) => settingRules[one].field * 8 === tag);
    if (name === undefined) throw refused(`tag ${tag} is unknown`);
    const number = reader.uint();
    const rule = settingRules[name];
    // As in generated code, an enum value of 0 means that the field is unset.
    if (rule.kind === 'choice' && number === 0) continue;
    const value = settingValue(name, number);
    const isTooWide = rule.kind !== 'choice' && rule.max <= UINT32_MAX && number > UINT32_MAX;
    if (value === undefined || isTooWide) throw refused(`${name} is ${number}`);
    changes[name] = value;
  }
  reader.leave(outer);
  return changes as SettingsChanges;
}

function refused(what: string): CodecError {
  return new CodecError(`SettingsChanges: ${what}`);
}

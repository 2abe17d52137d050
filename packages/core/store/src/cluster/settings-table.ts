/**
 * A group's copy of the replicated settings, changed only by entries in its own log. Group 0 holds
 * the desired settings and assigns revisions. Changes in other groups carry group 0's revision, so
 * that an outdated change is ignored.
 */
import {
  Code,
  type ControlOp,
  changedSettings,
  type Settings,
  settingsInUse,
  validateSettings,
} from '@cashe/codec';
import { type ControlResponse, controlDone } from '../control-response.js';
import { Hash64 } from '../digest/hash.js';

type ChangeSettings = Extract<ControlOp, { kind: 'changeSettings' }>;

export class SettingsTable {
  current: Settings;
  revision = 1;
  hash: Hash64;

  constructor(settings: Settings) {
    this.current = settings;
    this.hash = hashSettings(settings);
  }

  apply({ changes, revision }: ChangeSettings, groupId: number): ControlResponse {
    if (groupId !== 0 && revision <= this.revision) return controlDone;
    const settings = changedSettings(this.current, changes);
    const error = validateSettings(settings);
    if (error !== undefined) return { code: Code.INVALID_ARGUMENT, message: error };
    const hash = hashSettings(settings);
    const isSame = hash.high === this.hash.high && hash.low === this.hash.low;
    if (groupId !== 0) this.revision = revision;
    else if (!isSame) this.revision += 1;
    this.current = settings;
    this.hash = hash;
    return controlDone;
  }
}

/**
 * Skips newer settings that are not in use, so that releases without them compute the same hash.
 */
function hashSettings(settings: Settings): Hash64 {
  const hash = new Hash64();
  hash.start(0);
  for (const name of settingsInUse(settings)) {
    const value = settings[name];
    if (name !== 'eviction') hash.text(name);
    if (typeof value === 'number') hash.integer(value);
    else hash.text(value);
  }
  hash.finish();
  return hash;
}

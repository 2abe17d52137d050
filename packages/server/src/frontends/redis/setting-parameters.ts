/** The parameters of CONFIG SET that are replicated settings. */
import {
  type Bytes,
  type ChangeableSetting,
  formatKeyspaceEvents,
  initialSettings,
  parseKeyspaceEvents,
  type Settings,
  settingRules,
} from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import type { AdminResponse, Calls } from '@cashe/host';
import { realScheduler } from '../../system/real-time.js';
import { expectResponse } from '../shared/admin-calls.js';
import type { ConfigParameter } from './commands/config.js';

const CHANGE_MS = 10_000;
/** How long CONFIG SET waits for this node to apply the change, so that CONFIG GET shows it. */
const APPLY_MS = 1000;

interface SettingParameter<Name extends ChangeableSetting> {
  readonly name: string;
  readonly setting: Name;
  format(value: Settings[Name]): Bytes;
  parse(text: Bytes): Settings[Name] | undefined;
  /** The error for a text that `parse` rejects. */
  readonly invalid: string;
}

/** Returns Redis's name for an eviction policy. */
export function redisPolicyName(policy: Settings['eviction']): Bytes {
  return policy === 'lru' ? 'allkeys-lru' : policy;
}

export function settingParameters(calls: Calls): ConfigParameter[] {
  const { choices } = settingRules.eviction;
  const policies = choices.map(redisPolicyName).join(', ');
  return [
    parameterOf(calls, {
      name: 'maxmemory-policy',
      setting: 'eviction',
      format: redisPolicyName,
      parse: (text) => choices.find((policy) => redisPolicyName(policy) === text.toLowerCase()),
      invalid: `argument(s) must be one of the following: ${policies}`,
    }),
    parameterOf(calls, {
      name: 'notify-keyspace-events',
      setting: 'notifyKeyspaceEvents',
      format: formatKeyspaceEvents,
      parse: parseKeyspaceEvents,
      invalid: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.",
    }),
  ];
}

function parameterOf<Name extends ChangeableSetting>(
  calls: Calls,
  { name, setting, format, parse, invalid }: SettingParameter<Name>,
): ConfigParameter {
  const current = (): Settings[Name] => (calls.status().settings ?? initialSettings)[setting];
  const applied = (value: Settings[Name]): Promise<void> =>
    new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        unsubscribe();
        resolve();
      };
      const timer = realScheduler.after(APPLY_MS, finish);
      const unsubscribe = calls.onTopology(() => current() === value && finish());
      if (current() === value) finish();
    });
  return {
    name,
    get: () => format(current()),
    set: async ({ origin }, text) => {
      const value = parse(text);
      if (value === undefined) {
        throw new CommandError(
          `ERR CONFIG SET failed (possibly related to argument '${name}') - ${invalid}`,
        );
      }
      // Applications set the policy that they need at startup, also without the right to change it.
      if (setting === 'eviction' && value === current()) return;
      const call = { kind: 'changeSettings', changes: { [setting]: value } } as const;
      const response = await new Promise<AdminResponse>((resolve) => {
        calls.admin(call, origin, CHANGE_MS, resolve);
      });
      expectResponse(response, 'settings');
      await applied(value);
    },
  };
}

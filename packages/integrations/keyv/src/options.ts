import { CasheError } from '@cashe/client';
import { type OptionTable, oneOf, rule } from '@cashe/engine/api';

export interface KeyvCasheOptions {
  /** Precedes every key, and so limits what `clear` can delete; default `keyv:`. */
  readonly keyPrefix?: string | undefined;
  /** With `false`, Keyv may report a failed call as a miss or `false`. `KeyvCashe` needs that. */
  readonly throwOnErrors?: boolean | undefined;
}

const keyPrefix = rule('a non-empty string', (text) => typeof text === 'string' && text !== '');
const loads = [
  /^(loadMsMax|skipFillsInOutage)$/,
  'remove it, and load with `await store.wrap(key, load)`, where store is the result of createKeyv',
] as const;

export const ofStore: OptionTable = {
  name: 'KeyvCashe',
  rules: { keyPrefix, throwOnErrors: oneOf(true, false) },
  example: "{ keyPrefix: 'shop:' }",
  places: [loads, [/^((default)?ttl\w*|namespace)$/i, 'give Keyv the option ttl or namespace']],
};

/** The other options of Keyv 5 and 6, whose values Keyv judges. */
const KEYV_NAMES =
  'checkExpired compression deserialize emitErrors encryption sanitize serialization serialize ' +
  'stats throwOnErrors useKeyPrefix';
export const ofCreateKeyv: OptionTable = {
  name: 'createKeyv',
  rules: {
    keyPrefix,
    namespace: rule('a string', (name) => typeof name === 'string'),
    ttl: rule('a number of milliseconds', (ms) => typeof ms === 'number' && ms >= 0),
    ...Object.fromEntries(KEYV_NAMES.split(' ').map((name) => [name, rule('', () => true)])),
  },
  example: '{ ttl: 60_000 }',
  places: [loads, [/^(default)?ttl\w*$/i, 'use ttl, which is in milliseconds']],
};

export function invalid(message: string): CasheError {
  return new CasheError('INVALID_ARGUMENT', message, { outcome: 'notCommitted' });
}

import { checkedOptions, type OptionTable, oneOf, rule } from '@cashe/client/core';

export interface KeyvCasheOptions {
  /** Precedes every key, and so limits what `clear` can delete; default `keyv:`. */
  readonly keyPrefix?: string | undefined;
  /**
   * For this long after a miss, a `set` with a TTL may be the end of a load, and is dropped if the
   * key has been deleted since; default 60,000. With 0, every `set` is stored.
   */
  readonly loadMsMax?: number | undefined;
  /**
   * A `set` that may be the end of a load resolves to false in an outage, instead of rejecting.
   * cache-manager's `wrap` then returns its query's result.
   */
  readonly skipFillsInOutage?: boolean | undefined;
}

export interface Settings {
  readonly keyPrefix: string;
  readonly loadMsMax: number;
  readonly skipFillsInOutage: boolean;
}

const rules = {
  keyPrefix: rule('a non-empty string', (text) => typeof text === 'string' && text !== ''),
  loadMsMax: rule(
    'a whole number of at least 0',
    (ms) => Number.isSafeInteger(ms) && Number(ms) >= 0,
  ),
  skipFillsInOutage: oneOf(true, false),
};
const removed = [/^(loadTokens|fillsOnly)$/, 'loads with a TTL are always guarded'] as const;
const ofStore: OptionTable = {
  name: 'KeyvCashe',
  rules,
  example: "{ keyPrefix: 'shop:' }",
  places: [removed, [/^((default)?ttl\w*|namespace)$/i, 'give Keyv the option ttl or namespace']],
};

/** The other options of Keyv 5 and 6, whose values Keyv judges. */
const KEYV_NAMES =
  'checkExpired compression deserialize emitErrors encryption sanitize serialization serialize ' +
  'stats throwOnErrors useKeyPrefix';
export const ofCreateKeyv: OptionTable = {
  name: 'createKeyv',
  rules: {
    ...rules,
    namespace: rule('a string', (name) => typeof name === 'string'),
    ttl: rule('a number of milliseconds', (ms) => typeof ms === 'number' && ms >= 0),
    ...Object.fromEntries(KEYV_NAMES.split(' ').map((name) => [name, rule('', () => true)])),
  },
  example: "{ namespace: 'users' }",
  places: [removed, [/^(default)?ttl\w*$/i, 'use ttl, which is in milliseconds']],
};

export function settingsOf(options: KeyvCasheOptions): Settings {
  const checked = checkedOptions(options, ofStore);
  const { keyPrefix = 'keyv:', loadMsMax = 60_000, skipFillsInOutage = false } = checked;
  return { keyPrefix, loadMsMax, skipFillsInOutage };
}

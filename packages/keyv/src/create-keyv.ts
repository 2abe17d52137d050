import { Keyv, type KeyvOptions } from 'keyv';
import { type Connection, KeyvCashe, type KeyvCasheOptions } from './store.js';

/**
 * Returns a Keyv instance backed by Cashe whose calls reject during an outage. A plain Keyv 5
 * instance would report a failed read as a miss.
 */
export function createKeyv<Value = unknown>(
  connection: Connection = {},
  options: KeyvCasheOptions & Omit<KeyvOptions, 'store'> = {},
): Keyv<Value> {
  const { keyPrefix, loadTokens, loadMsMax, fillsOnly, ...keyvOptions } = options;
  // `throwOnErrors` and `useKeyPrefix` make Keyv 5 behave like Keyv 6, which ignores them. The
  // explicit namespace makes both versions use the same keys.
  return new Keyv<Value>({
    throwOnErrors: true,
    useKeyPrefix: false,
    ...keyvOptions,
    namespace: keyvOptions.namespace ?? 'keyv',
    store: new KeyvCashe(connection, { keyPrefix, loadTokens, loadMsMax, fillsOnly }),
  });
}

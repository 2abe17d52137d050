import { checkedOptions } from '@cashe/client/core';
import { Keyv, type KeyvOptions } from 'keyv';
import { type KeyvCasheOptions, ofCreateKeyv } from './options.js';
import { type Connection, KeyvCashe } from './store.js';

/**
 * Returns a Keyv instance backed by Cashe whose calls reject during an outage. A plain Keyv 5
 * instance would report a failed read as a miss.
 */
export function createKeyv<Value = unknown>(
  connection: Connection = {},
  options: KeyvCasheOptions & Omit<KeyvOptions, 'store'> = {},
): Keyv<Value> {
  const checked = checkedOptions(options, ofCreateKeyv);
  const { keyPrefix, loadMsMax, skipFillsInOutage, ...keyvOptions } = checked;
  // `throwOnErrors` and `useKeyPrefix` make Keyv 5 behave like Keyv 6, which ignores them. The
  // explicit namespace makes both versions use the same keys.
  const keyv = new Keyv<Value>({
    throwOnErrors: true,
    useKeyPrefix: false,
    ...keyvOptions,
    namespace: keyvOptions.namespace ?? 'keyv',
    store: new KeyvCashe(connection, { keyPrefix, loadMsMax, skipFillsInOutage }),
  });
  explainWrapping(keyv);
  return keyv;
}

/**
 * Before 3.1.3, @nestjs/cache-manager recognizes only instances of Keyv's CommonJS copy, and makes
 * any other the store of a new one. That constructor fails when it calls `opts.url.includes`, so
 * this call is the place to name the cause.
 */
function explainWrapping(keyv: object): void {
  const opts: unknown = Reflect.get(keyv, 'opts');
  if (typeof opts !== 'object' || opts === null || 'url' in opts) return;
  const includes = (): never => {
    throw new TypeError(
      'the result of createKeyv is a Keyv instance, and cannot be the store of another: ' +
        'with NestJS, upgrade @nestjs/cache-manager to 3.1.3 or later',
    );
  };
  Object.defineProperty(opts, 'url', { value: { includes }, writable: true, configurable: true });
}

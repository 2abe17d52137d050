import { checkedOptions } from '@cashe/engine/api';
import { Keyv, type KeyvOptions } from 'keyv';
import { CallOrder } from './call-order.js';
import { invalidTtl } from './entries.js';
import { invalid, type KeyvCasheOptions, ofCreateKeyv } from './options.js';
import { type Connection, KeyvCashe } from './store.js';
import { adapterKey, type KeyvFormat, type Wrap, wrapOf } from './wrap.js';

export type KeyvWithWrap<Value = unknown> = Keyv<Value> & { readonly wrap: Wrap };

interface CreateOptions
  extends KeyvCasheOptions,
    Omit<KeyvOptions, 'store' | 'ttl' | 'throwOnErrors'> {
  /** The default TTL in milliseconds, or Infinity for data that never expires. */
  readonly ttl: number;
}

/** The methods of Keyv 5 and 6 that take a key, or a list of keys or entries. */
const KEYED_METHODS = ['get', 'getRaw', 'has', 'set', 'setRaw', 'delete'];
const LIST_METHODS = ['getMany', 'getManyRaw', 'hasMany', 'setMany', 'setManyRaw', 'deleteMany'];

/** Adds what depends on the Keyv instance, which the store itself does not know. */
class StoreOfInstance extends KeyvCashe {
  readonly #order = new CallOrder();

  attach(keyv: Keyv): Wrap {
    if (keyv.ttl === Number.POSITIVE_INFINITY) this.defaultTtlMs = null;
    this.hidesFailedReads = () => Reflect.get(keyv, 'throwOnErrors') === false;
    keepOrder(keyv, this.#order);
    return wrapOf(keyv, async (key) => {
      await this.#order.after(key);
      return [await this.connect(), this.prefix() + key];
    });
  }

  override async clear(): Promise<void> {
    await this.#order.clear(() => super.clear());
  }

  protected override storedKey(key: string): string {
    this.#order.arrive();
    return super.storedKey(key);
  }
}

function keepOrder(keyv: KeyvFormat, order: CallOrder): void {
  const keyOf = (item: unknown): string => adapterKey(keyv, String(Object(item).key ?? item));
  for (const name of [...KEYED_METHODS, ...LIST_METHODS, 'clear', 'disconnect']) {
    const method: unknown = Reflect.get(keyv, name);
    if (typeof method !== 'function') continue;
    const [takesKey, takesList] = [KEYED_METHODS.includes(name), LIST_METHODS.includes(name)];
    Reflect.set(keyv, name, (...args: unknown[]): Promise<unknown> => {
      const call = (): Promise<unknown> => Reflect.apply(method, keyv, args);
      // Given a list, `get`, `has` and `delete` call the method for lists.
      if (takesKey && Array.isArray(args[0])) return call();
      return order.run(takesKey || takesList ? [args[0]].flat().map(keyOf) : undefined, call);
    });
  }
}

/**
 * Returns a Keyv instance backed by Cashe, with a `wrap` that keeps invalidations final. Its other
 * calls keep their order on each key, and reject if they fail. A plain Keyv instance does neither.
 */
export function createKeyv<Value = unknown>(
  connection: Connection | undefined,
  options: CreateOptions,
): KeyvWithWrap<Value> {
  const { keyPrefix, ...keyvOptions } = checkedOptions(options ?? {}, ofCreateKeyv);
  if (keyvOptions.ttl === undefined) {
    throw invalid(
      'createKeyv needs a ttl: write createKeyv(url, { ttl: 60_000 }) for cached values, ' +
        'or { ttl: Infinity } for data that never expires and is not evicted',
    );
  }
  // The instance, and not its store, makes failed calls reject.
  const store = new StoreOfInstance(connection, { keyPrefix, throwOnErrors: false });
  const throwOnErrors = keyvOptions.throwOnErrors !== false;
  // `throwOnErrors` and `useKeyPrefix` make Keyv 5 behave like Keyv 6, which ignores them. The
  // explicit namespace makes both versions use the same keys.
  const keyv = new Keyv<Value>({
    useKeyPrefix: false,
    ...keyvOptions,
    ...{ throwOnErrors },
    namespace: keyvOptions.namespace ?? 'keyv',
    store,
  });
  const isKeyv6 = !('throwOnErrors' in (keyv as object));
  if (!throwOnErrors) keyv.on('error', () => {});
  else if (isKeyv6) rejectDespiteListeners(keyv);
  if (isKeyv6) checkTtls(keyv);
  explainWrapping(keyv);
  return Object.assign(keyv, { wrap: store.attach(keyv) });
}

/**
 * Keyv 6 rejects a failed call only if emitting the error throws, which it does not once there is a
 * listener. Libraries such as cache-manager add one, and then take the call for a success.
 */
function rejectDespiteListeners(keyv: Keyv): void {
  const { emit } = keyv;
  keyv.emit = (event: string, ...args: unknown[]) => {
    const result = Reflect.apply(emit, keyv, [event, ...args]);
    if (event === 'error') throw args[0];
    return result;
  };
}

/** Keyv 6 takes NaN and other types for "no TTL", and passes the store no trace of them. */
function checkTtls(keyv: Keyv): void {
  const { set, setMany } = keyv;
  const fails = (ttls: readonly unknown[]): boolean => {
    const bad = ttls.find((ttl) => typeof (ttl ?? 0) !== 'number' || Number.isNaN(ttl));
    if (bad !== undefined) keyv.emit('error', invalidTtl(bad));
    return bad !== undefined;
  };
  keyv.set = async (key, value, ttl) => !fails([ttl]) && set.call(keyv, key, value, ttl);
  keyv.setMany = async (entries) =>
    fails(entries.map(({ ttl }) => ttl)) ? entries.map(() => false) : setMany.call(keyv, entries);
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

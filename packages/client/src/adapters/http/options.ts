/** The options and methods that all HTTP adapters have. */
import { checkedOptions, numberRule, type OptionTable, rule } from '../../core/option-check.js';
import type {
  CachedExplanation,
  CachedOptions,
  CachedPayoff,
  CachedStats,
} from '../../options/cached-options.js';
import { invalid, optionTables } from '../../options/known-options.js';

import { isNameList, matcherOf } from './credentials.js';

/** Names the visitors who get the same responses. `undefined`, `null`, `false` and '' name none. */
export type Audience = string | number | bigint | false | null | undefined;

export interface HttpCacheOptions<Req>
  extends Pick<CachedOptions<[], unknown>, 'near' | 'tags' | 'timeoutMs' | 'version'> {
  /**
   * With it, requests with credentials are cached too. They share a response only if both their
   * audiences and their credentials are equal. A request without an audience passes through.
   */
  readonly audience?: ((request: Req) => Audience | PromiseLike<Audience>) | undefined;
  /**
   * The cookies that no response depends on, such as those of analytics. They do not count as
   * credentials. A name may end in `*`.
   */
  readonly ignoreCookies?: readonly string[] | undefined;
  /**
   * The request headers that no response depends on. Any other header that the cache does not know
   * counts as a credential. A name may end in `*`.
   */
  readonly ignoreHeaders?: readonly string[] | undefined;
  /** The longest time that a response is kept, or `null` for no limit. Default: 60,000. */
  readonly ttlMs?: number | null | undefined;
  /** Larger bodies pass through. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
  /** A request waits this long for another's response, then runs its handler. Default: 5,000. */
  readonly loadTimeoutMs?: number | undefined;
  /** The name of the cached function, with which its keys begin. Default: `http`. */
  readonly name?: string | undefined;
}

export interface HttpCache {
  /** Removes all responses of this name, on every instance. */
  invalidateAll(): Promise<void>;
  /** Says what the response to a request without credentials depends on, or why there is none. */
  explain(url: string, audience?: Audience): Promise<CachedExplanation>;
  stats(): Promise<CachedStats & CachedPayoff>;
}

export function checkedHttpOptions<Req>(
  given: HttpCacheOptions<Req>,
  ownRules: OptionTable['rules'] = {},
): HttpCacheOptions<Req> {
  for (const name of ['verify', 'staleWhileRevalidateMs', 'staleIfErrorMs']) {
    if (Reflect.get(Object(given), name) === undefined) continue;
    throw invalid(`the HTTP cache cannot take ${name}: a handler could run after its request ends`);
  }
  const { cached } = optionTables;
  const inherited = ['ttlMs', 'tags', 'version', 'near', 'timeoutMs', 'loadTimeoutMs'];
  const rules: OptionTable['rules'] = {
    ...Object.fromEntries(inherited.map((name) => [name, cached.rules[name]!])),
    audience: rule('a function', (value) => typeof value === 'function'),
    ignoreCookies: rule("an array of names, such as ['_ga', '_ga_*']", isNameList),
    ignoreHeaders: rule("an array of names, such as ['x-client-version']", isNameList),
    maxBodyBytes: numberRule('a whole number', (size) => Number.isSafeInteger(size) && size >= 0),
    ...ownRules,
    name: rule('a non-empty string', (value) => typeof value === 'string' && value !== ''),
  };
  const table = { ...cached, name: 'the HTTP cache', rules };
  const options = checkedOptions(given, table);
  const ignores = matcherOf((options.ignoreHeaders ?? []).map((name) => name.toLowerCase()));
  if (options.audience === undefined && ['authorization', 'cookie'].some(ignores)) {
    throw invalid(
      'ignoreHeaders may name Authorization or Cookie only with an audience, which must then ' +
        'tell the users apart; for single cookies, use ignoreCookies',
    );
  }
  return options;
}

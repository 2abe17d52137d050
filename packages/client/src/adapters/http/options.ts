/** The options and methods that all HTTP adapters have. */
import { checkedOptions, invalid, numberRule, type OptionTable, rule } from '@cashe/engine/api';
import { optionTables } from '../../api/options.js';
import type {
  CachedExplanation,
  CachedOptions,
  CachedPayoff,
  CachedStats,
} from '../../caching/options/cached-options.js';
import { isNameList, matcherOf } from './credentials.js';
import { isPathList } from './paths.js';

/** Names the visitors who get the same responses. `undefined`, `null`, `false` and '' name none. */
export type Audience = string | number | bigint | false | null | undefined;

export interface HttpCacheOptions<Req>
  extends Pick<CachedOptions<[], unknown>, 'near' | 'tags' | 'timeoutMs' | 'version'> {
  /**
   * The prefix of the cache's keys. All instances of a service use the same name. No other service
   * on the cluster, and no other cache or cached function of the client, may have it.
   */
  readonly name: string;
  /**
   * The routes whose responses are the same for every visitor, or for every visitor of an audience.
   * `:id` stands for the route's parameter `id`, and a final `*` for all routes below a path.
   */
  readonly paths?: readonly string[] | undefined;
  /**
   * Enables caching of requests with credentials. Such requests share a response only if both their
   * audiences and their credentials are equal. A request without an audience passes through.
   */
  readonly audience?: ((request: Req) => Audience | PromiseLike<Audience>) | undefined;
  /**
   * The cookies that no response depends on, such as those of analytics. They count only if the
   * handler reads the cookies. A name may end in `*`.
   */
  readonly ignoreCookies?: readonly string[] | undefined;
  /**
   * The request headers that identify no visitor. They count only if the handler reads them. Any
   * other header that the cache does not know counts as a credential. A name may end in `*`.
   */
  readonly ignoreHeaders?: readonly string[] | undefined;
  /**
   * The longest time that a response is kept, or `null` for a year. Default: 60,000, or the
   * cluster's `cache.default_ttl_ms` if that is shorter.
   */
  readonly ttlMs?: number | null | undefined;
  /** Larger bodies pass through. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
  /** A request waits this long for another's response, then runs its handler. Default: 5,000. */
  readonly loadTimeoutMs?: number | undefined;
}

/** The options of an adapter that covers a whole application. */
export interface AppCacheOptions<Req> extends HttpCacheOptions<Req> {
  readonly paths: readonly string[];
}

export interface Adapter {
  /** The start of the adapter's call, such as `koaCache(cashe`, for error messages. */
  readonly call: string;
  /** Set if the adapter covers only this handler, and so needs no `paths`. */
  readonly handler?: object;
  /** For the options that only this adapter has. */
  readonly rules?: OptionTable['rules'];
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
  { call, handler, rules: ownRules }: Adapter,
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
    name: rule('a string', (value) => typeof value === 'string'),
    paths: rule(
      "an array of paths, such as ['/', '/products/:id', '/docs/*'], " +
        "none of which repeats a parameter's name",
      isPathList,
    ),
  };
  const table = { ...cached, name: 'the HTTP cache', rules };
  const options = checkedOptions(given ?? {}, table);
  if (handler !== undefined && !options.name) {
    throw invalid(
      `the HTTP cache needs a name that no other handler has, as in ${call}, { name: 'products' })`,
    );
  }
  if (!options.name || !(handler ?? options.paths)) {
    throw invalid(
      'the HTTP cache needs a name that no other service has, and the paths whose responses are ' +
        `the same for every visitor, as in ${call}, { name: 'shop', paths: ['/products/:id'] })`,
    );
  }
  const ignores = matcherOf((options.ignoreHeaders ?? []).map((name) => name.toLowerCase()));
  if (options.audience === undefined && ['authorization', 'cookie'].some(ignores)) {
    throw invalid(
      'ignoreHeaders may name Authorization or Cookie only with an audience, which must then ' +
        'tell the users apart; for single cookies, use ignoreCookies',
    );
  }
  return options;
}

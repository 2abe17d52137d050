/** The options and methods that all HTTP adapters have. */
import { checkedOptions, numberRule, type OptionTable, rule } from '../../core/option-check.js';
import type {
  CachedExplanation,
  CachedOptions,
  CachedPayoff,
  CachedStats,
} from '../../options/cached-options.js';
import { invalid, optionTables } from '../../options/known-options.js';
import { isCookieList } from './cookies.js';

/** Names the visitors who get the same responses. `undefined`, `null`, `false` and '' name none. */
export type Audience = string | number | bigint | false | null | undefined;

/**
 * The audience of visitors without credentials. If a request's audience is or contains it, the
 * request passes through if it has a session's cookie or other credentials.
 */
export const ANONYMOUS: string = '\0anonymous';

/**
 * In an audience, it stands for the request's credentials, such as `Authorization` and the cookies
 * that are not ignored. Two sessions then never share a response.
 */
export const CREDENTIALS: string = '\0credentials';

export interface HttpCacheOptions<Req>
  extends Pick<CachedOptions<[], unknown>, 'near' | 'tags' | 'timeoutMs' | 'version'> {
  /**
   * Says whose responses a request may share. One without an audience passes through. Default:
   * `ANONYMOUS`. After a miss it is called again, and the response is shared only if it returns the
   * same.
   */
  readonly audience?: ((request: Req) => Audience | PromiseLike<Audience>) | undefined;
  /**
   * The cookies that no response depends on, such as those of analytics. They do not count as
   * credentials. A name may end in `*`.
   */
  readonly ignoreCookies?: readonly string[] | undefined;
  /** The longest time that a response is kept, or `null` for no limit. Default: 60,000. */
  readonly ttlMs?: number | null | undefined;
  /** Larger bodies pass through. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
  /** A request waits this long for another's response, then runs its handler. Default: 5,000. */
  readonly loadTimeoutMs?: number | undefined;
  /** In Koa, outer middleware gets JSON bodies as bytes, so that a hit need not parse them. */
  readonly rawJson?: boolean | undefined;
  /** The name of the cached function, with which its keys begin. Default: `http`. */
  readonly name?: string | undefined;
}

export interface HttpCache {
  /** Removes all responses of this name, on every instance. */
  invalidateAll(): Promise<void>;
  /** Says what the response to a plain request for an absolute URL depends on, if it is cached. */
  explain(url: string, audience?: Audience): Promise<CachedExplanation>;
  stats(): Promise<CachedStats & CachedPayoff>;
}

export function checkedHttpOptions<Req>(given: HttpCacheOptions<Req>): HttpCacheOptions<Req> {
  for (const name of ['verify', 'staleWhileRevalidateMs', 'staleIfErrorMs']) {
    if (Reflect.get(Object(given), name) === undefined) continue;
    throw invalid(`the HTTP cache cannot take ${name}: a handler could run after its request ends`);
  }
  const { cached } = optionTables;
  const inherited = ['ttlMs', 'tags', 'version', 'near', 'timeoutMs', 'loadTimeoutMs'];
  const rules: OptionTable['rules'] = {
    ...Object.fromEntries(inherited.map((name) => [name, cached.rules[name]!])),
    audience: rule('a function', (value) => typeof value === 'function'),
    ignoreCookies: rule("an array of names, such as ['_ga', '_ga_*']", isCookieList),
    maxBodyBytes: numberRule('a whole number', (size) => Number.isSafeInteger(size) && size >= 0),
    rawJson: rule('true or false', (value) => typeof value === 'boolean'),
    name: rule('a non-empty string', (value) => typeof value === 'string' && value !== ''),
  };
  const table = { ...cached, name: 'the HTTP cache', rules };
  return checkedOptions(given, table);
}

/** The type and range of the options of cached functions, `getOrSet` and invalidations. */

import {
  numberRule,
  type OptionRule,
  type OptionRules,
  type OptionTable,
  oneOf,
  rule,
  timeoutRule,
} from '@cashe/engine/api';
import {
  callback,
  callRules,
  expires,
  flag,
  format,
  hasMethod,
  table,
  text,
  waits,
  wholeNumber,
} from '../../calls/options.js';
import { tags, ttl } from '../../keys/options.js';
import { lockTtl } from '../../locks/options.js';
import type { CachedOptions, DataSourceOptions } from './cached-options.js';
import type {
  CachedNearOptions,
  GetOrSetManyOptions,
  GetOrSetOptions,
  LoadedTtl,
  LoadOptions,
  NearOptions,
} from './caching-options.js';

export const loading: OptionRules<Omit<LoadOptions, 'lock'> & LoadedTtl<unknown>> = {
  failOpen: flag,
  staleWhileRevalidateMs: wholeNumber,
  staleIfErrorMs: wholeNumber,
  loadTimeoutMs: timeoutRule,
  onRefreshError: callback,
  ttlMsOf: callback,
  tagsOf: callback,
  tagsOfValue: callback,
  lockTtlMs: lockTtl,
  storeInBackground: flag,
  shareInOutage: flag,
  verify: numberRule(
    'a number from 0 to 1',
    (value) => typeof value === 'number' && value >= 0 && value <= 1,
  ),
  onMismatch: callback,
};
const loadingCall = { ttlMs: ttl, ...loading, tags, ...callRules, as: format };
export const getOrSet: OptionRules<GetOrSetOptions> = { ...loadingCall, lock: oneOf('cluster') };
const getOrSetMany: OptionRules<GetOrSetManyOptions> = loadingCall;
const near: OptionRules<NearOptions> = { maxStaleMs: wholeNumber };
const cachedNear: OptionRules<CachedNearOptions> = { ...near, lease: flag };
const NO_LEASES = 'only cached functions take leases, because writes of keys do not wait for them';
export const codec: OptionRule = rule(
  'an object with encode and decode, such as jsonCodec()',
  (value) => hasMethod(value, 'encode') || hasMethod(value, 'decode'),
);
export const nearRule: OptionRule = rule(
  'true, false or an object such as { maxStaleMs: 1000 }',
  (value) => typeof value === 'boolean' || typeof value === 'object',
);

const { tagsOf: _, ...loadingOfFunctions } = loading;
const cached: OptionRules<CachedOptions<unknown[], unknown>> = {
  ...loadingOfFunctions,
  ttlMs: ttl,
  timeoutMs: timeoutRule,
  tags,
  lock: getOrSet.lock,
  near: nearRule,
  version: rule(
    'a string or a number',
    (value) => typeof value === 'string' || Number.isFinite(value),
  ),
  key: callback,
  classes: rule('an array', Array.isArray),
  codec,
};
const addSource: OptionRules<DataSourceOptions> = {
  name: text,
  maxLagMs: wholeNumber,
  waitMs: timeoutRule,
  catchUp: callback,
  changeLog: rule(
    'an object with the methods position and isCurrent',
    (value) => hasMethod(value, 'position') && hasMethod(value, 'isCurrent'),
  ),
};

type CachingTableName =
  | 'setLoaded'
  | 'getForLoad'
  | 'getOrSet'
  | 'getOrSetMany'
  | 'cached'
  | 'addSource'
  | 'near'
  | 'cachedNear'
  | 'invalidateTag'
  | 'invalidateTags';

export const cachingTables: Readonly<Record<CachingTableName, OptionTable>> = {
  setLoaded: table('setLoaded', { ttlMs: ttl, tags, ...callRules }, expires),
  getForLoad: table('getForLoad', { tags, failOpen: flag, as: format, ...callRules }, waits),
  getOrSet: table('getOrSet', getOrSet, expires),
  getOrSetMany: table('getOrSetMany', getOrSetMany, expires),
  cached: table('cached', cached, expires),
  addSource: table('addSource', addSource, "{ name: 'shop', maxLagMs: 1000, catchUp }"),
  near: { ...table('near', near, '{ maxStaleMs: 1000 }'), places: [[/^lease$/, NO_LEASES]] },
  cachedNear: table('near', cachedNear, '{ lease: true }'),
  invalidateTag: table('invalidateTag', callRules, waits),
  invalidateTags: table('invalidateTags', callRules, waits),
};

export function hasTtl({ ttlMs, ttlMsOf }: { ttlMs?: unknown; ttlMsOf?: unknown }): boolean {
  return ttlMs !== null || ttlMsOf !== undefined;
}

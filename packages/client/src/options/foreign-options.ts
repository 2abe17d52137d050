/**
 * Options of other clients and of other calls, which earlier releases ignored. Those that take
 * effect or are rejected are recognized by name and value, so that a property of the application's
 * own, such as `condition: 'used'`, stays harmless.
 */
import type { IgnoredOptions, Translator } from '../core/option-check.js';

const matches = (pattern: RegExp, value: unknown): boolean =>
  typeof value === 'string' && pattern.test(value);

export const ofWrite: Translator = (name, value) => {
  const condition = name === 'condition' ? value : undefined;
  if (matches(/^nx$/i, condition)) return { option: 'ifAbsent', value: true };
  if (matches(/^xx$/i, condition)) return { option: 'ifPresent', value: true };
  if (matches(/^ifd?(eq|ne)$/i, condition)) {
    return { advice: 'use ifRevision, or a transaction with a condition on the value' };
  }
  return undefined;
};

export const ofSet: Translator = (name, value, given) => {
  if (/^(GET|get)$/.test(name) && value === true) return { option: 'returnPrevious', value };
  const keepsTtl = name === 'expiration' && (Object(value).type ?? value) === 'KEEPTTL';
  if (keepsTtl && Reflect.get(given, 'ttlMs') === undefined) {
    return { option: 'keepTtl', value: true };
  }
  return ofWrite(name, value, given);
};

export const ofTouch: Translator = (name, value, given) =>
  /^(gt|lt)$/i.test(name) && value === true
    ? { advice: 'use commands.pexpire' }
    : ofWrite(name, value, given);

export const ofRange: Translator = (name, value) =>
  /^type$/i.test(name) && matches(/^(hash|list|z?set|stream)$/i, value)
    ? { advice: 'use commands.scanIterator to select keys by type' }
    : undefined;

export const ofCommand: Translator = (name, value) =>
  name === 'abortSignal' && value instanceof AbortSignal ? { option: 'signal', value } : undefined;

const ttlNames = /^(default|std|cache)?_?(ttl|max_?age|expir|lifetime|time_?to_?live)\w{0,20}$/i;
const sizeNames = /^(capacity|max|max_?(bytes|entries|items|keys|memory|size)|eviction)$/i;
const ofCacheSize = [
  sizeNames,
  "the cluster's settings cache.max_bytes and cache.eviction",
] as const;

/** Without a TTL, the keys never expire. */
export const ignoredByWrites: IgnoredOptions = [[ttlNames, 'ttlMs, in milliseconds', 'ttlMs']];

export const ignoredByNamespace: IgnoredOptions = [
  ...ignoredByWrites,
  ofCacheSize,
  [/^(timeoutMs|consistency)$/, 'it in each call'],
  [/^(serializer|serialize|deserialize)$/, 'codec', 'codec'],
  [/^nearCache$/, 'near', 'near'],
];

export const ignoredBySessionStore: IgnoredOptions = [
  ...ignoredByWrites,
  [/^prefix$/, 'keyPrefix', 'keyPrefix'],
];

export const ignoredByTls: IgnoredOptions = [
  [/^pfx$/, 'cert and key', 'cert'],
  [/^checkServerIdentity$/, 'serverName'],
];

/** With `db` or `keyPrefix` in effect, programs that pass them would no longer find their keys. */
export const ignoredByConnect: IgnoredOptions = [
  [ttlNames, "ttlMs of a namespace, or the cluster's setting cache.default_ttl_ms"],
  ofCacheSize,
  [/^(codec|schema|serializer)$/, 'a namespace with a codec or a schema'],
  [/^(near|nearCache)$/, 'a namespace with near'],
  [/^consistency$/, 'it in each read'],
  [/^(ca|cert)$/, 'tls: { ca, cert, key }'],
  [/^(db|database)$/, 'commands.with({ database })'],
  [/^(keyPrefix|prefix|namespace)$/, 'a namespace'],
  [/^password$/, 'token', 'token'],
  [/^commandTimeout$/, 'timeoutMs', 'timeoutMs'],
  [/^lazyConnect$/, 'lazy', 'lazy'],
  [/^connectionName$/, 'clientName', 'clientName'],
  [/^commandsQueueMaxLength$/, 'waitingOpsMax', 'waitingOpsMax'],
  [/^disableOfflineQueue$/, 'breakAfterMs', 'breakAfterMs'],
  [/^(scaleReads|useReplicas)$/, 'readFrom', 'readFrom'],
  [/^automaticDeserialization$/, 'a namespace'],
  [/^(sentinels|sentinelRootNodes|rootNodes)$/, 'endpoints', 'endpoints'],
];

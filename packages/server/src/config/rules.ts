/** Validation rules that involve several options. Each option's own schema checks its value. */
import { validateAccessPolicy } from '@cashe/codec';
import { formatAddress, type HostPort, isLoopback, parseAddress } from '@cashe/frontend/address';
import { withFallback } from './fallback.js';
import { limitErrors } from './limit-rules.js';
import { exposure } from './listen.js';
import type { OptionKey } from './schema.js';
import type { GenesisEntry } from './sections/cluster.js';
import type { SpecifiedOptions } from './source.js';

/** A violated rule. `key`, and `path` within its value, locate the option to change. */
export interface BrokenRule {
  readonly key: OptionKey;
  readonly path?: readonly PropertyKey[];
  readonly text: string;
}

/** Yields every rule that one node's options violate, the most basic first. */
export function* brokenRulesOf(options: SpecifiedOptions): Generator<BrokenRule> {
  yield* tlsErrors(options);
  yield* entryErrors(options);
  yield* addressErrors(options);
  yield* portErrors(options);
  yield* httpErrors(options);
  yield* accessErrors(options);
  yield* limitErrors(options);
  yield* logErrors(options);
}

const tlsFiles = ['tls.cert', 'tls.key', 'tls.ca'] as const;

/** Whether non-loopback addresses are allowed, which requires TLS or --insecure. */
export function isOpen(options: SpecifiedOptions): boolean {
  return hasTls(options) || withFallback(options, 'listen.insecure');
}

export function hasTls(options: SpecifiedOptions): boolean {
  return tlsFiles.every((key) => options[key] !== undefined);
}

/** This node's item in the list of initial members (`cluster.genesis`), if it is listed. */
export function ownEntry(options: SpecifiedOptions): GenesisEntry | undefined {
  const id = withFallback(options, 'node.id');
  return options['cluster.genesis']?.find((one) => one.id === id);
}

function* tlsErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const missing = tlsFiles.filter((key) => options[key] === undefined);
  if (missing.length === 0) {
    if (!withFallback(options, 'listen.insecure')) return;
    yield { key: 'listen.insecure', text: 'contradicts tls.cert, tls.key and tls.ca: TLS is on' };
    return;
  }
  const given = tlsFiles.find((key) => options[key] !== undefined);
  if (given !== undefined) {
    const text = `needs ${missing.join(' and ')} too: TLS takes a certificate, its key and a CA`;
    yield { key: given, text };
    return;
  }
  for (const key of ['tls.crl', 'tls.identities'] as const) {
    if (options[key] !== undefined)
      yield { key, text: 'needs TLS: set tls.cert, tls.key and tls.ca' };
  }
  for (const key of ['tls.client_auth', 'http.client_auth', 'redis.client_auth'] as const) {
    const mode = options[key] ?? 'none';
    const text = `${mode} needs TLS: set tls.cert, tls.key and tls.ca`;
    if (mode !== 'none') yield { key, text };
  }
}

/**
 * Rejects --wait-for-join on an initial member or together with a join address. An initial member
 * may have a join address, for example after `cashe recover`. It then joins instead of
 * bootstrapping.
 */
function* entryErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const joins = options['cluster.join_addr'] !== undefined;
  const waits = withFallback(options, 'cluster.wait_for_join');
  const member = ownEntry(options);
  const conflict = `cluster.genesis names ${member?.id} as an initial member, which cannot`;
  if (member !== undefined && waits) {
    yield { key: 'cluster.wait_for_join', text: `${conflict} wait; remove one of the two` };
  }
  if (!joins || !waits) return;
  const text = 'contradicts cluster.join_addr: a node that waits is added by a member; remove one';
  yield { key: 'cluster.wait_for_join', text };
}

export const addressKeys = [
  'listen.client',
  'listen.raft',
  'http.rest',
  'http.metrics',
  'redis.listen',
  'redis.sentinel_listen',
  'redis.cluster_listen',
] as const;
export const entryKeys = ['listen.client', 'listen.raft', 'http.rest'] as const;
const entryFields = {
  'listen.client': 'client',
  'listen.raft': 'raft',
  'http.rest': 'rest',
} as const;

/** Rejects non-loopback addresses unless TLS or --insecure is on. */
function* addressErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const open = isOpen(options);
  const { 'listen.host': host, 'listen.client': client } = options;
  const shared = host && exposure({ host, port: client?.port ?? 3000 }, open);
  if (shared) yield { key: 'listen.host', text: shared };
  for (const key of addressKeys) {
    const own = options[key];
    const text = own && exposure(own, open);
    if (text !== undefined) yield { key, text };
  }
  if (options['redis.sentinel_listen'] && !options['redis.listen']) {
    yield { key: 'redis.sentinel_listen', text: 'needs a Redis port: set redis.listen too' };
  }
  const member = ownEntry(options);
  if (member === undefined) return;
  const index = options['cluster.genesis']?.indexOf(member) ?? 0;
  for (const key of entryKeys) {
    const entry = options[key] === undefined ? entryAddress(options, key) : undefined;
    const text = entry && exposure(entry, open);
    const path = [index, entryFields[key]];
    if (text !== undefined) yield { key: 'cluster.genesis', path, text };
  }
}

/** This node's address for `key`, as given in the list of initial members (`cluster.genesis`). */
function entryAddress(
  options: SpecifiedOptions,
  key: keyof typeof entryFields,
): HostPort | undefined {
  const entry = ownEntry(options)?.[entryFields[key]];
  const parsed = entry === undefined ? undefined : parseAddress(entry, 'advertise');
  return parsed?.ok === true ? parsed.address : undefined;
}

/**
 * The configured listen address, or else this node's address in the list of initial members
 * (`cluster.genesis`). That list holds advertised addresses, which need not be local, so only the
 * port is used unless the host is loopback.
 */
export function listenAddress(
  options: SpecifiedOptions,
  key: keyof typeof entryFields,
): HostPort | undefined {
  const own = options[key];
  if (own !== undefined) return own;
  const entry = entryAddress(options, key);
  if (entry === undefined || isLoopback(entry.host)) return entry;
  return { host: options['listen.host'] ?? '', port: entry.port };
}

/** Whether `http.metrics` names the REST port, where the metrics also are by default. */
export function hasMetricsOnRest(options: SpecifiedOptions): boolean {
  const [metrics, rest] = [options['http.metrics'], listenAddress(options, 'http.rest')];
  if (metrics === undefined || metrics.port === 0) return false;
  return metrics.port === rest?.port && metrics.host === rest.host;
}

/**
 * Reports two listeners with the same address. Binding would fail too, but that error would not
 * name the options.
 */
function* portErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const seen = new Map<string, OptionKey>();
  for (const key of addressKeys) {
    const own = options[key];
    if (own === undefined || own.port === 0) continue;
    if (key === 'http.metrics' && hasMetricsOnRest(options)) continue;
    const address = formatAddress(own.host, own.port);
    const first = seen.get(address);
    if (first === undefined) seen.set(address, key);
    else yield { key, text: `${address} is already ${first}: each listener needs its own address` };
  }
}

function* httpErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  if (!withFallback(options, 'http.compat') || listenAddress(options, 'http.rest') !== undefined)
    return;
  yield { key: 'http.compat', text: 'needs an address for REST: http.rest or --restaddr' };
}

function* accessErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const keys = ['access.roles', 'access.bindings', 'access.tokens'] as const;
  const given = keys.find((key) => options[key] !== undefined);
  if (given === undefined) return;
  const text = validateAccessPolicy({
    roles: withFallback(options, 'access.roles'),
    bindings: withFallback(options, 'access.bindings'),
    tokens: withFallback(options, 'access.tokens'),
  });
  if (text !== undefined) yield { key: given, text };
}

function* logErrors(options: SpecifiedOptions): Generator<BrokenRule> {
  const auditFile = options['access.audit_file'];
  for (const key of ['logging.file', 'logging.error_file'] as const) {
    if (auditFile === undefined || auditFile !== options[key]) continue;
    yield { key: 'access.audit_file', text: `is ${key}: the audit log needs a file of its own` };
  }
  const errorFile = options['logging.error_file'];
  if (errorFile === undefined || errorFile !== options['logging.file']) return;
  yield { key: 'logging.error_file', text: 'is logging.file, which already receives errors' };
}

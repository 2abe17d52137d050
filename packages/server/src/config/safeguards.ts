/** The options of a node whose absence admits more clients, so that none can get lost unnoticed. */
import { type HostPort, isUnspecified } from '@cashe/frontend/address';
import {
  addressKeys,
  entryKeys,
  hasMetricsOnRest,
  hasTls,
  isOpen,
  listenAddress,
  ownEntry,
} from './rules.js';
import type { OptionKey } from './schema.js';
import { BUILT_IN_RULES, NO_LIST } from './sections/tls.js';
import type { Layers, SpecifiedOptions } from './source.js';

/**
 * The keys of such options in one start. One that does not matter to it is in no list. A strict
 * flag may hide a lax value in the file: `inUse` then also names that value, and so does `lacking`
 * in a start that has nothing above it.
 */
export interface Safeguards {
  readonly inUse: readonly string[];
  readonly lacking: readonly string[];
  readonly givenUp: readonly string[];
}

interface Safeguard {
  /** Whether the option's value keeps clients out. It is called only if the option is set. */
  isStrict(options: SpecifiedOptions): boolean;
  /** Whether its default lets them in. It is called only if the option is not set. */
  isMissed(options: SpecifiedOptions): boolean;
  /** Whether another option gives it up on purpose. It is called only if the option is not set. */
  isWaived?(options: SpecifiedOptions): boolean;
  /** A value that keeps clients out. */
  readonly example: string;
  /** How a start gives the option up on purpose. */
  readonly remedy: string;
}

/** `http.metrics` protects in two ways: by its port and by its host. */
const METRICS_HOST = 'http.metrics host';

type SafeguardKey = OptionKey | typeof METRICS_HOST;
type EntryKey = (typeof entryKeys)[number];

const isOneHost = (host = ''): boolean => host !== '' && !isUnspecified(host);
const hasNoHost = (address: HostPort | undefined): boolean => address?.host === '';

/** Whether the port is served on every interface, only because no option names its host. */
function defaultsToEveryInterface(options: SpecifiedOptions, key: EntryKey): boolean {
  const fallback = key === 'http.rest' ? undefined : { host: '', port: 0 };
  const address = listenAddress(options, key) ?? fallback;
  return isOpen(options) && options['listen.host'] === undefined && hasNoHost(address);
}

const servesRest = (options: SpecifiedOptions): boolean =>
  isOpen(options) && listenAddress(options, 'http.rest') !== undefined;

const anyAddress: Pick<Safeguard, 'example' | 'isWaived' | 'remedy'> = {
  isWaived: ({ 'listen.host': host }) => host !== undefined && !isOneHost(host),
  example: '127.0.0.1:PORT',
  remedy: 'To listen on every interface, start once with listen.host: 0.0.0.0',
};

const address = (key: EntryKey): Safeguard => ({
  isStrict: (options) => isOpen(options) && isOneHost(options[key]?.host),
  isMissed: (options) => defaultsToEveryInterface(options, key),
  ...anyAddress,
});

const redisAddressKeys = ['redis.listen', 'redis.cluster_listen', 'redis.sentinel_listen'] as const;

/** Such a port is off by default, but opens further if its address loses the host. */
const optionalAddress = (key: (typeof addressKeys)[number]): Safeguard => ({
  isStrict: (options) => isOpen(options) && isOneHost(options[key]?.host),
  isMissed: (options) =>
    isOpen(options) && options['listen.host'] === undefined && hasNoHost(options[key]),
  ...anyAddress,
});

const metricsAddress = optionalAddress('http.metrics');

const servesRedis = (options: SpecifiedOptions): boolean =>
  redisAddressKeys.some((key) => options[key] !== undefined);

const portMode = (
  key: 'http.client_auth' | 'redis.client_auth',
  isServed: Safeguard['isMissed'],
): Safeguard => ({
  isStrict: (options) => options[key] === 'require',
  // `tls.client_auth` defaults to its strictest value, but the other ports default to it.
  isMissed: (options) =>
    isServed(options) && hasTls(options) && (options['tls.client_auth'] ?? 'require') !== 'require',
  example: 'require',
  remedy: `To admit clients without a certificate, start once with ${key}: none`,
});

/** An option that is not listed here must be listed as harmless in this module's test. */
export const safeguards: { readonly [Key in SafeguardKey]?: Safeguard } = {
  'tls.cert': {
    isStrict: () => true,
    isMissed: (options) => !options['listen.insecure'],
    isWaived: (options) => options['listen.insecure'] === true,
    example: 'node.crt',
    remedy:
      'To turn TLS off, start once with --insecure, and with listen.host: 127.0.0.1 unless other ' +
      'machines should reach the node',
  },
  'tls.crl': {
    isStrict: (options) => options['tls.crl'] !== NO_LIST,
    isMissed: hasTls,
    example: 'ca.crl',
    remedy: `To accept the revoked certificates, start once with --tls-crl=${NO_LIST}`,
  },
  'tls.identities': {
    isStrict: (options) => options['tls.identities']?.[0] !== BUILT_IN_RULES,
    isMissed: hasTls,
    example: 'node/<name>=uri:spiffe://example.org/node/<name>',
    remedy: `To accept the built-in URIs, start once with --tls-identity=${BUILT_IN_RULES}`,
  },
  'tls.client_auth': {
    isStrict: (options) => options['tls.client_auth'] === 'require',
    isMissed: () => false,
    example: 'require',
    remedy: 'To admit clients without a certificate, start once with tls.client_auth: none',
  },
  'http.client_auth': portMode('http.client_auth', servesRest),
  'redis.client_auth': portMode('redis.client_auth', servesRedis),
  'listen.host': {
    isStrict: (options) => isOpen(options) && isOneHost(options['listen.host']),
    isMissed: (options) =>
      entryKeys.some((key) => defaultsToEveryInterface(options, key)) ||
      (isOpen(options) && addressKeys.some((key) => hasNoHost(options[key]))),
    ...anyAddress,
    example: '127.0.0.1',
  },
  'listen.client': address('listen.client'),
  'listen.raft': address('listen.raft'),
  'http.rest': address('http.rest'),
  ...Object.fromEntries(redisAddressKeys.map((key) => [key, optionalAddress(key)])),
  [METRICS_HOST]: {
    ...metricsAddress,
    // At the REST port's address, the safeguard of that port applies.
    isMissed: (options) => metricsAddress.isMissed(options) && !hasMetricsOnRest(options),
  },
  // A node listens only on loopback if its own entry has such an address.
  'cluster.genesis': {
    isStrict: (options) =>
      isOpen(options) &&
      ownEntry(options) !== undefined &&
      entryKeys.some((key) => !options[key] && isOneHost(listenAddress(options, key)?.host)),
    isMissed: (options) =>
      entryKeys.some((key) => !options[key] && defaultsToEveryInterface(options, key)),
    ...anyAddress,
    example: 'an entry of its own on 127.0.0.1',
  },
  'http.metrics': {
    isStrict: (options) => isOpen(options) && !hasMetricsOnRest(options),
    isMissed: servesRest,
    example: '127.0.0.1:3090',
    remedy: 'To serve the metrics on the REST port, start once with http.metrics at its address',
  },
  'http.allowed_hosts': {
    isStrict: (options) => isOpen(options) && options['http.allowed_hosts']?.length !== 0,
    isMissed: servesRest,
    example: '[cache.example.org]',
    remedy: 'To accept any name, start once with http.allowed_hosts: []',
  },
};

const safeguardKeys = Object.keys(safeguards) as SafeguardKey[];

function isSet(options: SpecifiedOptions, key: SafeguardKey): boolean {
  const option = key === METRICS_HOST ? 'http.metrics' : key;
  // An unset shell variable turns `$HOST:3000` into an address without a host.
  const lacksHost = addressKeys.some((one) => one === option && hasNoHost(options[one]));
  return options[option] !== undefined && (!lacksHost || key === 'http.metrics');
}

const SOURCE = ' from ';
const keyOf = (entry: string): string => entry.split(SOURCE)[0]!;

export function safeguardsOf(options: SpecifiedOptions, layers: Layers): Safeguards {
  const where = (holds: (one: Safeguard, isGiven: boolean) => boolean | undefined): string[] =>
    safeguardKeys.filter((key) => holds(safeguards[key] as Safeguard, isSet(options, key)));
  const valuesOf = (key: string): string[] =>
    (layers[key] ?? []).map(({ from, value }) => `${key}${SOURCE}${from} ${JSON.stringify(value)}`);
  const inUse = where((one, isGiven) => isGiven && one.isStrict(options));
  const lacking = where((one, isGiven) => !isGiven && one.isMissed(options));
  const givenUp = where((one, isGiven) =>
    isGiven ? isOpen(options) && !one.isStrict(options) : one.isWaived?.(options),
  );
  return {
    inUse: [...inUse, ...inUse.flatMap((key) => valuesOf(key).slice(1))],
    lacking: [...lacking, ...givenUp.flatMap((key) => valuesOf(key).slice(0, 1))],
    givenUp,
  };
}

/** A safeguard stays recorded, even while its port is off, until a start gives it up on purpose. */
export function safeguardsAfter(recorded: readonly string[], start: Safeguards): string[] {
  const decided = [...start.givenUp, ...start.inUse];
  return [...recorded.filter((entry) => !decided.includes(keyOf(entry))), ...start.inUse].sort();
}

/** Returns an error if this start lacks recorded safeguards. */
export function lostSafeguardError(
  recorded: readonly string[],
  { lacking }: Safeguards,
): string | undefined {
  const missed = lacking.filter((entry) => recorded.includes(entry));
  const uncovered = missed.filter((entry) => entry.includes(SOURCE)).map(keyOf);
  if (uncovered.length > 0) {
    return (
      `an earlier start overrode ${uncovered.join(', ')}, and this node would admit more clients ` +
      'without that override: give it again, or start once with the present value in its place'
    );
  }
  const lost = safeguardKeys.filter((key) => missed.includes(key));
  if (lost.length === 0) return undefined;
  const names = lost.map((key) => `${key} (such as ${safeguards[key]?.example})`);
  const remedies = new Set(lost.map((key) => safeguards[key]?.remedy));
  return (
    `this node has run with ${names.join(', ')}, and would admit more clients without ` +
    `${lost.length === 1 ? 'it' : 'them'}: start it with its usual configuration. ` +
    [...remedies].join('. ')
  );
}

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
import type { SpecifiedOptions } from './source.js';

/** The keys of such options. One that is turned off on purpose is in neither list. */
export interface Safeguards {
  readonly inUse: readonly string[];
  readonly lacking: readonly string[];
}

interface Safeguard {
  /** Whether the option's value keeps clients out. It is called only if the option is set. */
  isStrict(options: SpecifiedOptions): boolean;
  /** Whether its default lets them in. It is called only if the option is not set. */
  isMissed(options: SpecifiedOptions): boolean;
  /** How a start gives the option up on purpose. */
  readonly remedy: string;
}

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

const EVERY_INTERFACE = 'To listen on every interface, start once with listen.host: 0.0.0.0';

const address = (key: EntryKey): Safeguard => ({
  isStrict: (options) => isOpen(options) && isOneHost(options[key]?.host),
  isMissed: (options) => defaultsToEveryInterface(options, key),
  remedy: EVERY_INTERFACE,
});

const redisAddressKeys = ['redis.listen', 'redis.cluster_listen', 'redis.sentinel_listen'] as const;

/** Such a port is off by default, but opens further if its address loses the host. */
const redisAddress = (key: (typeof redisAddressKeys)[number]): Safeguard => ({
  isStrict: (options) => isOpen(options) && isOneHost(options[key]?.host),
  isMissed: (options) =>
    isOpen(options) && options['listen.host'] === undefined && hasNoHost(options[key]),
  remedy: EVERY_INTERFACE,
});

const portMode = (key: 'http.client_auth' | 'redis.client_auth'): Safeguard => ({
  isStrict: (options) => options[key] === 'require',
  // `tls.client_auth` defaults to its strictest value, but the other ports default to it.
  isMissed: (options) => hasTls(options) && (options['tls.client_auth'] ?? 'require') !== 'require',
  remedy: 'To relax it, start once with the new value',
});

/** An option that is not listed here must be listed as harmless in this module's test. */
export const safeguards: { readonly [Key in OptionKey]?: Safeguard } = {
  'tls.cert': {
    isStrict: () => true,
    isMissed: (options) => !options['listen.insecure'],
    remedy:
      'To turn TLS off, start once with --insecure, and with listen.host: 127.0.0.1 unless other ' +
      'machines should reach the node',
  },
  'tls.crl': {
    isStrict: (options) => options['tls.crl'] !== NO_LIST,
    isMissed: hasTls,
    remedy: `To accept the revoked certificates, start once with --tls-crl=${NO_LIST}`,
  },
  'tls.identities': {
    isStrict: (options) => options['tls.identities']?.[0] !== BUILT_IN_RULES,
    isMissed: hasTls,
    remedy: `To accept the built-in URIs, start once with --tls-identity=${BUILT_IN_RULES}`,
  },
  'http.client_auth': portMode('http.client_auth'),
  'redis.client_auth': portMode('redis.client_auth'),
  'listen.host': {
    isStrict: (options) => isOpen(options) && isOneHost(options['listen.host']),
    isMissed: (options) =>
      entryKeys.some((key) => defaultsToEveryInterface(options, key)) ||
      (isOpen(options) && addressKeys.some((key) => hasNoHost(options[key]))),
    remedy: EVERY_INTERFACE,
  },
  'listen.client': address('listen.client'),
  'listen.raft': address('listen.raft'),
  'http.rest': address('http.rest'),
  ...Object.fromEntries(redisAddressKeys.map((key) => [key, redisAddress(key)])),
  // A node listens only on loopback if its own entry has such an address.
  'cluster.genesis': {
    isStrict: (options) =>
      isOpen(options) &&
      ownEntry(options) !== undefined &&
      entryKeys.some((key) => !options[key] && isOneHost(listenAddress(options, key)?.host)),
    isMissed: (options) =>
      entryKeys.some((key) => !options[key] && defaultsToEveryInterface(options, key)),
    remedy: EVERY_INTERFACE,
  },
  'http.metrics': {
    isStrict: (options) => isOpen(options) && !hasMetricsOnRest(options),
    isMissed: servesRest,
    remedy: "To serve the metrics on the REST port, start once with that port's address",
  },
  'http.allowed_hosts': {
    isStrict: (options) => isOpen(options) && options['http.allowed_hosts']?.length !== 0,
    isMissed: servesRest,
    remedy: 'To accept any name, start once with http.allowed_hosts: []',
  },
};

const safeguardKeys = Object.keys(safeguards) as OptionKey[];

export function safeguardsOf(options: SpecifiedOptions): Safeguards {
  // An unset shell variable turns `$HOST:3000` into an address without a host.
  const isSet = (key: OptionKey): boolean =>
    options[key] !== undefined &&
    ![...entryKeys, ...redisAddressKeys].some((one) => one === key && hasNoHost(options[one]));
  return {
    inUse: safeguardKeys.filter((key) => isSet(key) && safeguards[key]?.isStrict(options)),
    lacking: safeguardKeys.filter((key) => !isSet(key) && safeguards[key]?.isMissed(options)),
  };
}

/** Returns an error if this start lacks a safeguard that the previous one used. */
export function lostSafeguardError(
  previous: readonly string[],
  { lacking }: Safeguards,
): string | undefined {
  const lost = safeguardKeys.find((key) => lacking.includes(key) && previous.includes(key));
  if (lost === undefined) return undefined;
  return (
    `this node last ran with ${lost}, and would admit more clients without it: start it with its ` +
    `usual configuration. ${safeguards[lost]?.remedy}`
  );
}

/** The options of a node whose absence admits more clients, so that none can get lost unnoticed. */
import { hasTls } from './rules.js';
import { NO_LIST } from './sections/tls.js';
import type { SpecifiedOptions } from './source.js';

/** The keys of such options. One that is turned off on purpose is in neither list. */
export interface Safeguards {
  readonly inUse: readonly string[];
  readonly lacking: readonly string[];
}

const portModes = ['http.client_auth', 'redis.client_auth'] as const;

const remedies: Readonly<Record<string, string>> = {
  'tls.cert':
    'To turn TLS off, start once with --insecure, and with listen.host: 127.0.0.1 unless other ' +
    'machines should reach the node',
  'tls.crl': `To accept the revoked certificates, start once with --tls-crl=${NO_LIST}`,
};

export function safeguardsOf(options: SpecifiedOptions): Safeguards {
  if (!hasTls(options)) {
    return { inUse: [], lacking: options['listen.insecure'] ? [] : ['tls.cert'] };
  }
  const inUse = ['tls.cert', ...portModes.filter((key) => options[key] === 'require')];
  // `tls.client_auth` defaults to its strictest value, but the other ports default to it.
  const isRelaxed = (options['tls.client_auth'] ?? 'require') !== 'require';
  const lacking: string[] = portModes.filter((key) => isRelaxed && options[key] === undefined);
  if (options['tls.crl'] === undefined) lacking.push('tls.crl');
  else if (options['tls.crl'] !== NO_LIST) inUse.push('tls.crl');
  return { inUse, lacking };
}

/** Returns an error if this start lacks a safeguard that the previous one used. */
export function lostSafeguardError(
  previous: readonly string[],
  { lacking }: Safeguards,
): string | undefined {
  const lost = lacking.find((key) => previous.includes(key));
  if (lost === undefined) return undefined;
  return (
    `this node last ran with ${lost}, and would admit more clients without it: start it with its ` +
    `usual configuration. ${remedies[lost] ?? 'To relax it, start once with the new value'}`
  );
}

/**
 * Parses `cashe://host1:3000,host2:3000`. The built-in URL class does not support several hosts.
 */
import { endpointOf } from '../transport/endpoint.js';
import { invalid } from './known-options.js';

const DEFAULT_PORT = 3000;
export const LOCAL_URL: string = `cashe://localhost:${DEFAULT_PORT}`;

interface ConnectionUrl {
  readonly endpoints: readonly string[];
  readonly isTls: boolean;
  readonly token: string | undefined;
}

/**
 * Parses a connection URL. Errors refer to it as `source` and never quote it, because a malformed
 * URL can have a token anywhere.
 */
export function parseConnectionUrl(url: string, source: string): ConnectionUrl {
  const malformed = (problem: string): Error =>
    invalid(`${source} ${problem}; expected cashe://host:port,host:port, or cashes:// for TLS`);
  const [, scheme, userInfo, hosts] = /^(cashes?):\/\/(?:(.*)@)?(.*?)\/?$/i.exec(url.trim()) ?? [];
  if (scheme === undefined || hosts === undefined) throw malformed('is not a Cashe URL');
  if (/[/?#]/.test(hosts)) throw malformed('has a path or parameters, which are not supported');
  const endpoints = hosts.split(',').map((given, index) => {
    const host = given.trim();
    const endpoint = /:\d+$/.test(host) ? host : `${host}:${DEFAULT_PORT}`;
    if (endpointOf(endpoint) !== undefined) return endpoint;
    throw malformed(`has an invalid host or port at position ${index + 1}`);
  });
  // The token is the password, or the whole user info if there is no password.
  const encoded = userInfo?.slice(userInfo.indexOf(':') + 1);
  try {
    const token = encoded ? decodeURIComponent(encoded) : undefined;
    return { endpoints, isTls: scheme.toLowerCase() === 'cashes', token };
  } catch {
    throw malformed('has a token with invalid percent-encoding');
  }
}

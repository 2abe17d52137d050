/**
 * Parses `cashe://host1:3000,host2:3000`. The built-in URL class does not support several hosts.
 */
import { endpointOf } from '@cashe/codec/api';
import { invalid } from '@cashe/engine/api';

const DEFAULT_PORT = 3000;
export const LOCAL_URL: string = `cashe://localhost:${DEFAULT_PORT}`;

const REDIS_URL_ADVICE = `but this client uses a node's gRPC port (${DEFAULT_PORT} by default)`;

/** Returns a hint for connection errors if the default address is used while REDIS_URL is set. */
export function ignoredVariableHint(
  endpoints: readonly string[],
  variables: Readonly<Record<string, string | undefined>>,
): string {
  const isDefault = endpoints.join() === `localhost:${DEFAULT_PORT}` && !variables['CASHE_URL'];
  return isDefault && variables['REDIS_URL'] ? '; REDIS_URL is ignored: set CASHE_URL' : '';
}

interface ConnectionUrl {
  readonly endpoints: readonly string[];
  readonly isTls: boolean;
  readonly token: string | undefined;
}

/** Turns `host:port,host:port` into a URL, and returns any other text unchanged. */
function withScheme(text: string): string {
  const endpoints = text.split(',').map((one) => one.trim().replace(/^:/, 'localhost:'));
  return endpoints.every((one) => endpointOf(one)) ? `cashe://${endpoints.join()}` : text;
}

/**
 * Parses a connection URL, or a list of `host:port`. Errors refer to it as `source` and never quote
 * it, because a malformed URL can have a token anywhere.
 */
export function parseConnectionUrl(text: string, source: string): ConnectionUrl {
  const url = withScheme(text.trim());
  const malformed = (error: string): Error =>
    invalid(`${source} ${error}; expected cashe://host:port,host:port, or cashes:// for TLS`);
  const [, scheme, userInfo, hosts] = /^(cashes?):\/\/(?:(.*)@)?(.*?)\/?$/i.exec(url) ?? [];
  if (/^(redis|valkey)s?:/i.test(url)) throw malformed(`is a Redis URL, ${REDIS_URL_ADVICE}`);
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
  // An unset variable must not leave the client with the identity of its certificate.
  if (encoded === '') throw malformed('has an empty token before its @');
  try {
    const token = encoded ? decodeURIComponent(encoded) : undefined;
    return { endpoints, isTls: scheme.toLowerCase() === 'cashes', token };
  } catch {
    throw malformed('has a token with invalid percent-encoding');
  }
}

/** Parses the URL of the Redis to import from. Errors never quote it: it may hold a password. */
import { CommandError, exitCodes } from '@cashe/codec/failures';

export interface RedisUrl {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
  /** Empty for the default user. */
  readonly user: string;
  readonly password: string;
  /** Undefined for all databases. */
  readonly database: number | undefined;
}

export function parseRedisUrl(text: string, defaultPassword = ''): RedisUrl {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^rediss?:$/.test(url.protocol) || url.hostname === '') throw invalid();
  // An unescaped /, ? or # in a password makes the parser take part of the credentials for the
  // host. Reject such a URL, because error messages print the host.
  if (!/^(\/\d{0,9})?$/.test(url.pathname) || /[?#]/.test(text)) throw invalid();
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port || 6379),
    isTls: url.protocol === 'rediss:',
    user: decoded(url.username),
    password: decoded(url.password) || defaultPassword,
    database: url.pathname.length > 1 ? Number(url.pathname.slice(1)) : undefined,
  };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw invalid();
  }
}

function invalid(): CommandError {
  const message =
    'the source must be a URL such as redis://host:6379 or rediss://host/0, ' +
    'with special characters in the password percent-encoded, or an RDB file';
  return new CommandError(exitCodes.usage, message);
}

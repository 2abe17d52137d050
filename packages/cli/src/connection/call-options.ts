/** The connection flags that all client commands share: endpoints, timeout, token and TLS. */

import { statSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import { parseConnectionUrl } from '@cashe/client/url';
import { decodeCaPem, decodePem, redactAddress } from '@cashe/codec';
import {
  DURATION_EXAMPLES,
  durationMs,
  errorText,
  formatAddress,
  parseAddress,
  readTextFile,
} from '@cashe/server/calls';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { reading } from '../io/text-input.js';
import { CommandError, exitCodes } from '../program/exit-codes.js';

export interface CallOptions {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** Bearer token, if any. That of a file is read again for each connection. */
  readonly token?: string | (() => string) | undefined;
  /** Undefined for a plaintext connection. */
  readonly tls?: CallTls | undefined;
}

export const callTimeoutMs = 5_000;
const timeoutMsMax = 3_600_000;
const endpointsMax = 64;
const tokenFileBytesMax = 64 * 1024;

const pemBytesMax = 4 * 1024 * 1024;

export function withCallOptions(command: Command, timeoutMs: number): Command {
  return command
    .addOption(
      new Option(
        '--endpoint <HOST:PORT>',
        'client address of any member, or a URL such as cashe://host1:3000,host2:3000 ' +
          '(cashes:// for TLS); repeat it or use commas for several ' +
          '(default: CASHE_URL, or else localhost:3000)',
      )
        .env('CASHE_ENDPOINT')
        .argParser(endpointWord),
    )
    .addOption(
      new Option(
        '--timeout <MS>',
        'give up after this many milliseconds, or a duration such as 30s',
      )
        .argParser((word) => durationWord(word, 1, timeoutMsMax))
        .default(timeoutMs),
    )
    .addOption(
      new Option(
        '--token <TOKEN>',
        'bearer token; other users can see it in the process list, so prefer the environment ' +
          'or --token-file',
      ).env('CASHE_TOKEN'),
    )
    .option('--token-file <FILE>', 'file with the bearer token; overrides --token')
    .option('--tls', 'connect with TLS; the nodes need a certificate that Node.js trusts')
    .addOption(
      new Option('--tls-ca <FILE>', 'connect with TLS, and trust this CA certificate').env(
        'CASHE_TLS_CA',
      ),
    )
    .addOption(
      new Option('--tls-cert <FILE>', 'client certificate; requires --tls-key').env(
        'CASHE_TLS_CERT',
      ),
    )
    .addOption(new Option('--tls-key <FILE>', 'private key for --tls-cert').env('CASHE_TLS_KEY'))
    .addOption(
      new Option(
        '--tls-server-name <NAME>',
        "host name or URI to expect in the nodes' certificates (default: each node's host)",
      ).env('CASHE_TLS_SERVER_NAME'),
    );
}

interface Parsed extends TlsFlags {
  readonly endpoint?: readonly string[];
  readonly timeout?: number;
  readonly token?: string;
  readonly tokenFile?: string;
}

/** Converts the parsed flags to CallOptions. `defaultUrl` applies if no endpoint was given. */
export function callOptions<T extends object>(
  parsed: T,
  defaultUrl: string | undefined = process.env['CASHE_URL'],
): T & CallOptions {
  const { endpoint, timeout, token, tokenFile }: Parsed = parsed;
  const targets = endpoint?.map(targetOf) ?? [
    urlTarget(defaultUrl || 'cashe://localhost', 'CASHE_URL'),
  ];
  const urlToken = targets.find((target) => target.token !== undefined)?.token;
  return {
    ...parsed,
    endpoints: targets.flatMap(({ endpoints }) => endpoints),
    timeoutMs: timeout ?? callTimeoutMs,
    token: tokenFile === undefined ? checkedToken(token ?? urlToken) : followToken(tokenFile),
    tls: callTls(parsed) ?? (targets.some(({ isTls }) => isTls) || undefined),
  };
}

type Target = ReturnType<typeof parseConnectionUrl>;

/** Includes Redis URLs, because the URL parser explains what is wrong with them. */
const urlPattern = /^(cashe|redis|valkey)s?:\/\//i;

function targetOf(word: string): Target {
  if (urlPattern.test(word)) return urlTarget(word, '--endpoint');
  return { endpoints: [word], isTls: false, token: undefined };
}

function urlTarget(url: string, source: string): Target {
  try {
    return parseConnectionUrl(url, source);
  } catch (error) {
    throw new CommandError(exitCodes.usage, errorText(error).replace(/^INVALID_ARGUMENT: /, ''));
  }
}

/** Checks the RFC 6750 syntax. The error omits the token, which may be a mistyped secret. */
function checkedToken<Token extends string | undefined>(token: Token): Token {
  if (token === undefined || /^[A-Za-z0-9\-._~+/]+=*$/.test(token)) return token;
  throw new CommandError(
    exitCodes.usage,
    'the token is empty or contains characters that are invalid in bearer tokens',
  );
}

/** Lets a long command, such as `watch` or `import`, outlive the rotation of its token. */
function followToken(file: string): () => string {
  let token = checkedToken(readToken(file));
  return () => {
    try {
      // A pipe can be read only once.
      if (statSync(file).isFile()) token = checkedToken(readToken(file));
    } catch {
      // The file is being replaced, or was removed after the start.
    }
    return token;
  };
}

function readToken(file: string): string {
  // The user may have passed the token instead of a file name, so hide a name that looks like one.
  const source = /^[\w+=-]{20,}$/.test(file) ? '--token-file' : `--token-file ${file}`;
  return reading(source, () => readTextFile(file, tokenFileBytesMax)).trim();
}

function endpointWord(word: string, before: readonly string[] = []): readonly string[] {
  if (urlPattern.test(word)) return [...before, word];
  // Splitting at a comma in a password would let the error show a part of it.
  const addresses = redactAddress(word) === word ? word.split(/\s*,\s*/) : [word];
  const all = [...before, ...addresses.map(dialAddress)];
  if (all.length <= endpointsMax) return all;
  throw new InvalidArgumentError(`at most ${endpointsMax} addresses are allowed`);
}

function dialAddress(word: string): string {
  const parsed = parseAddress(word, 'dial');
  if (!parsed.ok) {
    // Commander's error repeats the argument, so use it only if the address has no credentials.
    if (redactAddress(word) === word) throw new InvalidArgumentError(parsed.problem);
    throw new CommandError(exitCodes.usage, `--endpoint: ${parsed.problem}`);
  }
  const { host, port } = parsed.address;
  return formatAddress(host || 'localhost', port);
}

export function integerWord(word: string, min: number, max: number): number {
  const value = /^-?[0-9]{1,16}$/.test(word) ? Number(word) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`must be an integer from ${min} to ${max}`);
}

/** The range and the result are in `unit`, which is also that of a number without one. */
export function durationWord(
  word: string,
  min: number,
  max: number,
  unit: 'ms' | 's' = 'ms',
): number {
  const value = durationMs(word, unit) / (unit === 's' ? 1000 : 1);
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(
    `must be an integer from ${min} to ${max} (${unit}), or ${DURATION_EXAMPLES}`,
  );
}

/** PEM contents, or `true` for TLS with the default CAs of Node.js. */
type CallTls =
  | true
  | {
      readonly ca: Buffer | undefined;
      readonly cert: Buffer | undefined;
      readonly key: Buffer | undefined;
      readonly serverName?: string | undefined;
    };

interface TlsFlags {
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsServerName?: string;
}

/**
 * Loads and validates the certificates that the TLS flags of client commands name.
 *
 * Any certificate flag implies TLS. Throws a CommandError for unusable files.
 */
function callTls(flags: TlsFlags): CallTls | undefined {
  const { tls, tlsCa, tlsCert, tlsKey } = flags;
  const serverName = flags.tlsServerName || undefined;
  if ((tlsCert === undefined) !== (tlsKey === undefined)) {
    throw new CommandError(exitCodes.usage, '--tls-cert and --tls-key must be given together');
  }
  if ((tlsCa ?? tlsCert ?? serverName) === undefined) return tls === true ? true : undefined;
  const pem = {
    ca: readPemFile(tlsCa, decodeCaPem),
    cert: readPemFile(tlsCert),
    key: readPemFile(tlsKey),
  };
  secureContextOf(pem);
  return { ...pem, serverName };
}

function secureContextOf(tls: CallTls): SecureContext {
  const { ca, cert, key }: Partial<Exclude<CallTls, true>> = tls === true ? {} : tls;
  try {
    const given = { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
    return createSecureContext({ ...given, minVersion: 'TLSv1.2' });
  } catch (error) {
    throw new CommandError(exitCodes.usage, `invalid TLS certificate or key: ${errorText(error)}`);
  }
}

export function readPemFile(
  file: string | undefined,
  decode: (bytes: Uint8Array) => string = decodePem,
): Buffer | undefined {
  if (file === undefined) return undefined;
  if (/-----BEGIN|^LS0tLS1CRUdJTi/.test(file)) {
    const message =
      '--tls-ca, --tls-cert and --tls-key take the name of a PEM file, not its contents';
    throw new CommandError(exitCodes.usage, message);
  }
  return Buffer.from(reading(file, () => readTextFile(file, pemBytesMax, decode)));
}

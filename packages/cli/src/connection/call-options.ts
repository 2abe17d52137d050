/** How a client command reaches the cluster, and as whom: flags that all of them share. */
import { parseConnectionUrl } from '@cashe/client/url';
import { redactAddress } from '@cashe/codec';
import { errorText, formatAddress, parseAddress, readTextFile } from '@cashe/server/calls';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { reading } from '../io/text-input.js';
import { CommandError, exitCodes } from '../program/exit-codes.js';
import { type CallTls, callTls } from './call-tls.js';

export interface CallOptions {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** Bearer token; undefined: none. */
  readonly token?: string | undefined;
  /** undefined: plain text. */
  readonly tls?: CallTls | undefined;
}

export const callTimeoutMs = 5_000;
const timeoutMsMax = 3_600_000;
const endpointsMax = 64;
const tokenFileBytesMax = 64 * 1024;

export function withCallOptions(command: Command, timeoutMs: number): Command {
  return command
    .addOption(
      new Option(
        '--endpoint <HOST:PORT>',
        'client address of any member, or a URL such as cashe://host1:3000,host2:3000 ' +
          '(cashes:// for TLS); may be repeated (default: CASHE_URL, or else localhost:3000)',
      )
        .env('CASHE_ENDPOINT')
        .argParser(endpointWord),
    )
    .addOption(
      new Option('--timeout <MS>', 'give up after this many milliseconds')
        .argParser((word) => integerWord(word, 1, timeoutMsMax))
        .default(timeoutMs),
    )
    .addOption(
      new Option(
        '--token <TOKEN>',
        'bearer token; others on this machine can see it in the command line, unlike that in ' +
          'the environment or in a file',
      ).env('CASHE_TOKEN'),
    )
    .option('--token-file <FILE>', 'file with the bearer token; wins over --token')
    .option('--tls', 'connect with TLS; the nodes need a certificate that Node.js trusts')
    .addOption(
      new Option('--tls-ca <FILE>', 'TLS with nodes whose certificates this CA signed').env(
        'CASHE_TLS_CA',
      ),
    )
    .addOption(
      new Option('--tls-cert <FILE>', 'certificate to show them, with --tls-key').env(
        'CASHE_TLS_CERT',
      ),
    )
    .addOption(new Option('--tls-key <FILE>', 'its key').env('CASHE_TLS_KEY'));
}

interface Parsed {
  readonly endpoint?: readonly string[];
  readonly timeout?: number;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** Commander's record of options with the names that the actions use. */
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
    token: checkedToken(tokenFile === undefined ? (token ?? urlToken) : readToken(tokenFile)),
    tls: callTls(parsed) ?? (targets.some(({ isTls }) => isTls) || undefined),
  };
}

type Target = ReturnType<typeof parseConnectionUrl>;

const urlPattern = /^cashes?:\/\//i;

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

/** RFC 6750; the message does not repeat what may be a secret. */
function checkedToken(token: string | undefined): string | undefined {
  if (token === undefined || /^[A-Za-z0-9\-._~+/]+=*$/.test(token)) return token;
  throw new CommandError(
    exitCodes.usage,
    'the token is empty or has characters that no bearer token has',
  );
}

function readToken(file: string): string {
  // The token itself may have been given in place of its file.
  const source = /^[\w+=-]{20,}$/.test(file) ? '--token-file' : `--token-file ${file}`;
  return reading(source, () => readTextFile(file, tokenFileBytesMax)).trim();
}

function endpointWord(word: string, before: readonly string[] = []): readonly string[] {
  if (urlPattern.test(word)) return [...before, word];
  const parsed = parseAddress(word, 'dial');
  if (!parsed.ok) {
    // Commander's error would repeat the argument, with its credentials.
    if (redactAddress(word) === word) throw new InvalidArgumentError(parsed.problem);
    throw new CommandError(exitCodes.usage, `--endpoint: ${parsed.problem}`);
  }
  if (before.length >= endpointsMax) throw new InvalidArgumentError(`at most ${endpointsMax}`);
  const { host, port } = parsed.address;
  return [...before, formatAddress(host || 'localhost', port)];
}

export function integerWord(word: string, min: number, max: number): number {
  const value = /^-?[0-9]{1,16}$/.test(word) ? Number(word) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`must be an integer from ${min} to ${max}`);
}

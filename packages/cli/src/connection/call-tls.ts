/** Loads and validates the certificates that the TLS flags of client commands name. */
import { createSecureContext, type SecureContext } from 'node:tls';
import { decodePem } from '@cashe/codec';
import { errorText, readTextFile } from '@cashe/server/calls';
import { reading } from '../io/text-input.js';
import { CommandError, exitCodes } from '../program/exit-codes.js';

const pemBytesMax = 4 * 1024 * 1024;

/** PEM contents, or `true` for TLS with the default CAs of Node.js. */
export type CallTls =
  | true
  | {
      readonly ca: Buffer | undefined;
      readonly cert: Buffer | undefined;
      readonly key: Buffer | undefined;
    };

interface TlsFlags {
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** Any certificate flag implies TLS. Throws a CommandError for unusable files. */
export function callTls(flags: TlsFlags): CallTls | undefined {
  const { tls, tlsCa, tlsCert, tlsKey } = flags;
  if ((tlsCert === undefined) !== (tlsKey === undefined)) {
    throw new CommandError(exitCodes.usage, '--tls-cert and --tls-key must be given together');
  }
  if (tlsCa === undefined && tlsCert === undefined) return tls === true ? true : undefined;
  const pem = { ca: read(tlsCa), cert: read(tlsCert), key: read(tlsKey) };
  contextOf(pem);
  return pem;
}

function contextOf(tls: CallTls): SecureContext {
  const { ca, cert, key }: Partial<Exclude<CallTls, true>> = tls === true ? {} : tls;
  try {
    const given = { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
    return createSecureContext({ ...given, minVersion: 'TLSv1.2' });
  } catch (error) {
    throw new CommandError(exitCodes.usage, `invalid TLS certificate or key: ${errorText(error)}`);
  }
}

function read(file: string | undefined): Buffer | undefined {
  if (file === undefined) return undefined;
  if (/-----BEGIN|^LS0tLS1CRUdJTi/.test(file)) {
    const message =
      '--tls-ca, --tls-cert and --tls-key take the name of a PEM file, not its contents';
    throw new CommandError(exitCodes.usage, message);
  }
  return Buffer.from(reading(file, () => readTextFile(file, pemBytesMax, decodePem)));
}

/** Bearer tokens (RFC 6750) as the header `authorization`. */
import { readFile } from 'node:fs/promises';
import { decodeText, TextInputError } from '@cashe/codec';
import { CasheError } from '../core/error.js';
import { unreadableReason } from './secret-file.js';

/**
 * The token itself, what returns it, or the file it stands in. A function or a file is asked anew
 * for every connection, so that a token can be replaced while the client runs.
 */
export type TokenSource = string | (() => string | Promise<string>) | { readonly file: string };

/** The header for a new connection: at once where the token is known, else when it was read. */
export type Authorization = string | undefined | (() => Promise<string>);

/** Throws CasheError for a text that is no token. */
export function authorizationOf(source: TokenSource | undefined): Authorization {
  if (source === undefined) return undefined;
  if (typeof source === 'string') return headerOf(source);
  if (typeof source === 'function') return async () => headerOf(await source());
  return async () => headerOf(await readToken(source.file));
}

async function readToken(file: string): Promise<string> {
  try {
    return decodeText(await readFile(file));
  } catch (error) {
    if (!(error instanceof TextInputError)) throw new Error(unreadableReason(String(file), error));
    throw new CasheError('INVALID_ARGUMENT', error.describe(file), { outcome: 'notCommitted' });
  }
}

function headerOf(text: string): string {
  const token = text.trim();
  // The message must not show what may be a secret with a typing error.
  if (!/^[A-Za-z0-9\-._~+/]+=*$/.test(token)) {
    const message = 'the token is empty or has characters that no bearer token has';
    throw new CasheError('INVALID_ARGUMENT', message, { outcome: 'notCommitted' });
  }
  return `Bearer ${token}`;
}

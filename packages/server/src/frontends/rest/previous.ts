/** What the routes of single keys have in common: what writes found, tags, headers. */
import type { Previous } from '@cashe/codec';
import type { FastifyRequest } from 'fastify';
import { objectOf, type Schema } from './schemas.js';
import { rejectedByHttp } from './status.js';

/** Nothing where there was no such key, or nobody asked. */
export function previousJson(previous: Previous | undefined): {
  readonly previous?: { readonly value: string; readonly revision: number };
} {
  if (previous === undefined) return {};
  const { revision, value } = previous;
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64');
  return { previous: { value: text, revision } };
}

export const returnPrevious: Schema = {
  type: 'boolean',
  description: 'Answer with the value that was there; that takes the right to read the key, too.',
};

export const previousSchema: Schema = {
  ...objectOf({
    value: { type: 'string', description: 'Base64.' },
    revision: { type: 'integer', description: 'Of the write that wrote it.' },
  }),
  description: 'With `return_previous`: what was there; absent: there was no such key.',
};

/** An entity tag (RFC 9110, section 8.8.3): the revision of the op that wrote the value. */
export function etagOf(revision: number): string {
  return `"${revision}"`;
}

/** Ignoring one would do what the caller wanted to prevent. */
export function rejectHeaders(headers: FastifyRequest['headers'], names: readonly string[]): void {
  const given = names.find((name) => headers[name] !== undefined);
  if (given === undefined) return;
  throw rejectedByHttp('UNIMPLEMENTED', `writes do not take ${given}`, { header: given });
}

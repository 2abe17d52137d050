/** Helpers shared by the single-key routes: previous values, ETags and unsupported headers. */
import type { Previous } from '@cashe/codec';
import type { FastifyRequest } from 'fastify';
import { objectOf, type Schema } from './schemas.js';
import { rejectedByHttp } from './status.js';

/** Returns `{}` if the key did not exist or the previous value was not requested. */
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
  description: 'Return the previous value. Also requires read permission on the key.',
};

export const previousSchema: Schema = {
  ...objectOf({
    value: { type: 'string', description: 'Base64.' },
    revision: { type: 'integer', description: 'The revision that wrote the value.' },
  }),
  description: 'With `return_previous`: the previous value; absent if the key did not exist.',
};

/** The entity tag (RFC 9110, section 8.8.3) of a value: the revision that wrote it. */
export function etagOf(revision: number): string {
  return `"${revision}"`;
}

/** Rejects unsupported headers, because ignoring them would make an unintended write. */
export function rejectHeaders(headers: FastifyRequest['headers'], names: readonly string[]): void {
  const given = names.find((name) => headers[name] !== undefined);
  if (given === undefined) return;
  throw rejectedByHttp('UNIMPLEMENTED', `writes do not support ${given}`, { header: given });
}

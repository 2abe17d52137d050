/** The JSON form and schema of the previous value that a write can return. */
import type { Previous } from '@cashe/codec';
import { objectOf, type Schema } from './schemas.js';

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

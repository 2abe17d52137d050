/**
 * Counts in JSON: programs round numbers beyond 2^53 - 1 without a word, so those are text. Who
 * states text is answered with text.
 */
import { type Count, countOfText, INTEGER_MAX, type IncrementInput } from '@cashe/codec';
import { invalidArgument } from '../shared/failure.js';
import type { Schema } from './schemas.js';

const names = ['by', 'initial', 'min', 'max'] as const;
type Name = (typeof names)[number];
/** A query has as text what a number would round. */
export type JsonCounts = { readonly [N in Name]?: number | string };

/** `place` comes before what is wrong. */
export function countsOf(stated: JsonCounts, place = ''): Pick<IncrementInput, Name> {
  const countAs = (name: Name): Count | undefined => {
    const value = stated[name];
    if (typeof value !== 'string') return value;
    const count = countOfText(value);
    if (count !== undefined) return count;
    throw invalidArgument(`${place}${name} is no integer from -2^63 to 2^63 - 1`);
  };
  return {
    by: countAs('by'),
    initial: countAs('initial'),
    min: countAs('min'),
    max: countAs('max'),
  };
}

export function countJson(stated: JsonCounts, count: Count): number | string {
  const isText = names.some((name) => typeof stated[name] === 'string');
  return isText ? String(count) : Number(count);
}

export function countSchema(description: string): Schema {
  return {
    type: ['integer', 'string'],
    minimum: -INTEGER_MAX,
    maximum: INTEGER_MAX,
    description,
  };
}

/**
 * Parses and prints counter values. Those beyond 2^53 are passed to and from the SDK as bigints.
 */
import { type Count, countOfText } from '@cashe/codec';
import { InvalidArgumentError } from 'commander';

const names = ['by', 'initial', 'min', 'max'] as const;
export type CounterInput = { readonly [N in (typeof names)[number]]?: Count | undefined };
interface Bounds<N> {
  readonly initial: N | undefined;
  readonly min: N | undefined;
  readonly max: N | undefined;
}

export function countWord(word: string): Count {
  const count = countOfText(word);
  if (count !== undefined) return count;
  throw new InvalidArgumentError('must be an integer from -2^63 to 2^63 - 1');
}

/** True if any of the values is too large for a JavaScript number. */
export function isBig(input: CounterInput): boolean {
  return names.some((name) => typeof input[name] === 'bigint');
}

export function boundsAs<N>(
  as: (count: Count) => N,
  { initial, max, min }: CounterInput,
): Bounds<N> {
  const shown = (count: Count | undefined): N | undefined =>
    count === undefined ? undefined : as(count);
  return { initial: shown(initial), min: shown(min), max: shown(max) };
}

/**
 * Reviver for `JSON.parse`: converts an increment's values to bigints if any of them is a string.
 */
export function countsFromJson(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !('increment' in value)) return value;
  const input = new Map(names.map((name) => [name, Reflect.get(value, name) as unknown]));
  if (![...input.values()].some((count) => typeof count === 'string')) return value;
  const counts = [...input].flatMap(([name, given]) => {
    // A JSON number beyond 2^53 has already lost precision. Leave it for the SDK to reject.
    if (typeof given === 'number' && !Number.isSafeInteger(given)) return [];
    const count = countOfText(String(given));
    return count === undefined ? [] : [[name, BigInt(count)] as const];
  });
  return { ...value, by: input.get('by') ?? 1n, ...Object.fromEntries(counts) };
}

/** Writes bigints as strings, because JSON parsers would round them. */
export function countToJson(value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}

/** Counts as words and in JSON: who counts in 64 bits gives the client bigints, and gets them. */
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

/** Whether some are beyond what numbers are exact to. */
export function isBig(stated: CounterInput): boolean {
  return names.some((name) => typeof stated[name] === 'bigint');
}

export function boundsAs<N>(
  as: (count: Count) => N,
  { initial, max, min }: CounterInput,
): Bounds<N> {
  const shown = (count: Count | undefined): N | undefined =>
    count === undefined ? undefined : as(count);
  return { initial: shown(initial), min: shown(min), max: shown(max) };
}

/** For `JSON.parse`: an increment of a transaction counts in 64 bits when it has counts in text. */
export function countsFromJson(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !('increment' in value)) return value;
  const stated = new Map(names.map((name) => [name, Reflect.get(value, name) as unknown]));
  if (![...stated.values()].some((count) => typeof count === 'string')) return value;
  const counts = [...stated].flatMap(([name, given]) => {
    // Rounded before it came here: it stays a number, which is refused beside others in text.
    if (typeof given === 'number' && !Number.isSafeInteger(given)) return [];
    const count = countOfText(String(given));
    return count === undefined ? [] : [[name, BigInt(count)] as const];
  });
  return { ...value, by: stated.get('by') ?? 1n, ...Object.fromEntries(counts) };
}

/** For `JSON.stringify`: programs would round them as numbers. */
export function countToJson(value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}

import type { OptionSpec } from './option.js';
import { type Declarations, type OptionKey, type OptionValues, optionSpecs } from './schema.js';
import type { SpecifiedOptions } from './source.js';

/** The options that have a constant default. */
type FallbackKey = {
  readonly [K in OptionKey]: Declarations[K] extends { readonly fallback: unknown } ? K : never;
}[OptionKey];

/** Returns the option's configured value, or its default. */
export function withFallback<K extends FallbackKey>(
  options: SpecifiedOptions,
  key: K,
): OptionValues[K] {
  const own = options[key];
  if (own !== undefined) return own;
  const { fallback }: OptionSpec<OptionValues[K]> = optionSpecs[key];
  if (fallback === undefined) throw new Error(`${key} has no default`);
  return fallback;
}

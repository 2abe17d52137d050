/** The common representation of option values from flags, the environment and files. */
import type { ConfigPlace } from './errors.js';
import type { OptionKey, OptionName, OptionValues } from './schema.js';

/** An unparsed option value and its source. */
export interface Given {
  readonly value: unknown;
  /** The option's name in its source: `--capacity`, `CASHE_CACHE_CAPACITY` or `cache.capacity`. */
  readonly key: string;
  readonly from: 'flag' | 'environment' | 'file';
  /** True if the value was given under an alias, as minicacher's files and variables do. */
  readonly isAlias?: boolean;
  /**
   * Returns the file and line of the element at `path` inside the value, for error messages. The
   * result may also include a more specific key to report.
   */
  place(path: readonly PropertyKey[]): Partial<ConfigPlace>;
}

/** The values that one source provides, by option key. */
export type Source = ReadonlyMap<string, Given>;

/** The explicitly configured options, each validated by its own schema. */
export type SpecifiedOptions = { [K in OptionKey]?: OptionValues[K] };

/** The value that one source, such as the file, gives an option. */
interface Layer {
  readonly from: string;
  readonly value: unknown;
}

/** By the key of an option, its sources. The first one takes precedence. */
export type Layers = Readonly<Record<string, readonly Layer[]>>;

/** Applies the alias's conversion, if any, before the value is validated. */
export function readAs({ alias }: OptionName, value: unknown): unknown {
  return alias?.read === undefined ? value : alias.read(value);
}

/** Builds the function that `cashe.cached` returns. */
import type { CachedFunction, CachedOptions } from '../options/cached-options.js';
import { checkedOptions, invalid, optionTables } from '../options/known-options.js';
import { Definition, type FunctionPorts } from './definition.js';
import { invoke } from './invocation.js';

export function define<Args extends unknown[], Value>(
  caching: FunctionPorts,
  name: string,
  run: (...args: Args) => Value | PromiseLike<Value>,
  given: CachedOptions<Args, Value>,
): CachedFunction<Args, Value> {
  if (typeof name !== 'string' || name === '' || typeof run !== 'function') {
    throw invalid("cached needs a name and a function, as in cached('product', selectProduct)");
  }
  const { failOpen = true, invalidateTags } = caching.client;
  const options = checkedOptions(given, optionTables.cached);
  const definition = new Definition(caching, name, run, {
    ...options,
    failOpen: options.failOpen ?? failOpen,
  });
  const tagsOf = (args: Args): string[] => definition.tagsOf(definition.identify(args));
  return Object.assign((...args: Args) => invoke(caching, definition, args), {
    invalidate: async (...args: Args) => invalidateTags(tagsOf(args)),
    invalidateAll: () => invalidateTags([definition.allTag]),
    tagOf: (...args: Args) => tagsOf(args)[0]!,
    explain: (...args: Args) => definition.explain(args),
    stats: () => ({ ...definition.keys.counts, loadMs: definition.loadMs }),
  });
}

/**
 * Keeps the results of cached functions out of Next.js's own caches, which no invalidation reaches.
 * Next.js has no public call that tells whether it will cache the running code's output, so this
 * reads its context, and does nothing if a release has moved that.
 */
import { quoted } from '@cashe/codec/api';
import { invalid } from '../core/option-check.js';

const CONTEXT_MODULE = 'next/dist/server/app-render/work-unit-async-storage.external.js';
const PRERENDER = 'a static page';
const CACHES: Readonly<Record<string, string>> = {
  cache: "'use cache'",
  'unstable-cache': 'unstable_cache',
  prerender: PRERENDER,
  'prerender-legacy': PRERENDER,
  'prerender-ppr': PRERENDER,
};

interface RenderContext {
  getStore(): { readonly type: string } | undefined;
}

/** Returns undefined if the named function may run, and otherwise a promise that never resolves. */
export type LeaveNextCache = (name: string) => Promise<never> | undefined;

/** Returns undefined outside Next.js. */
export function nextCacheGuard(): LeaveNextCache | undefined {
  if (process.env['NEXT_RUNTIME'] !== 'nodejs') return undefined;
  try {
    // Bundlers follow an imported `createRequire`, and would copy the context or warn.
    const load = process.getBuiltinModule('node:module').createRequire(process.argv[1]!);
    const context: RenderContext = load(CONTEXT_MODULE).workUnitAsyncStorage;
    const leave = async (name: string, cache: string): Promise<never> => {
      // This ends the prerender and makes the page dynamic, unless the page forbids that.
      if (cache === PRERENDER) await load('next/server').connection();
      throw invalid(
        `the cached function ${quoted(name)} was called in ${cache}, whose output Next.js keeps ` +
          "after an invalidation: call it outside Next.js's caches, after `await connection()`",
      );
    };
    context.getStore();
    return (name) => {
      const cache = CACHES[context.getStore()?.type ?? ''];
      return cache === undefined ? undefined : leave(name, cache);
    };
  } catch {
    return undefined;
  }
}

/** Shortens a restart with Node.js's cache of compiled modules, which exists since 22.8. */
import { lstatSync, mkdirSync } from 'node:fs';
import nodeModule from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

interface Runtime {
  enableCompileCache?(directory: string): unknown;
}

/**
 * The cache holds code, so only this user may write to it. Node.js does not check that, and its
 * default directory is shared by all users.
 */
export function useCompileCache(
  env: NodeJS.ProcessEnv = process.env,
  parent: string = tmpdir(),
  runtime: Runtime = nodeModule as Runtime,
): void {
  const uid = process.geteuid?.();
  const isConfigured = env['NODE_COMPILE_CACHE'] || env['NODE_DISABLE_COMPILE_CACHE'];
  if (isConfigured || uid === undefined || runtime.enableCompileCache === undefined) return;
  const directory = join(parent, `cashe-compiled-${uid}`);
  try {
    mkdirSync(directory, { mode: 0o700, recursive: true });
    const found = lstatSync(directory);
    const isPrivate = found.isDirectory() && found.uid === uid && (found.mode & 0o077) === 0;
    if (isPrivate) runtime.enableCompileCache(directory);
  } catch {
    // On a read-only or full file system, the node starts without the cache.
  }
}

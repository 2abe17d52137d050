/** Loads the server and the SDK of another built checkout, to measure a change against it. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ClusterProcessOptions } from '../cluster/cluster-process.js';
import { UsageError } from './command-line.js';

/** Validates the value of --baseline and returns it as an absolute path. */
export function checkoutAt(dir: string | undefined): string | undefined {
  if (dir === undefined) return undefined;
  if (existsSync(join(dir, 'packages/server/dist'))) return resolve(dir);
  throw new UsageError(`--baseline must be a checkout after npm ci and npm run build, not ${dir}`);
}

export function sdkOf(checkout: string | undefined): Promise<typeof import('@cashe/client')> {
  return checkout === undefined ? import('@cashe/client') : import(urlOf(checkout, 'client'));
}

/** The options that make a cluster run the checkout's server. */
export async function serverOf(checkout: string | undefined): Promise<ClusterProcessOptions> {
  if (checkout === undefined) return {};
  const { runtimeForNode } = await import(urlOf(checkout, 'server', '/runtime'));
  return { command: join(checkout, 'packages/cli/bin/cashe.mjs'), runtime: runtimeForNode };
}

function urlOf(checkout: string, name: string, subpath = ''): string {
  const inPackage = createRequire(join(checkout, 'packages', name, 'package.json'));
  return pathToFileURL(inPackage.resolve(`@cashe/${name}${subpath}`)).href;
}

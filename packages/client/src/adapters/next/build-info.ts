/** What the page cache needs to know about the application's build. */
import { join } from 'node:path';

export interface ServerContext {
  readonly serverDistDir: string;
  readonly fs: { readFileSync(path: string, encoding: 'utf8'): string };
  readonly _requestHeaders?: Readonly<Record<string, unknown>> | undefined;
}

interface Preview {
  readonly previewModeId?: string;
}

interface PrerenderManifest {
  readonly notFoundRoutes?: readonly string[];
  readonly preview?: Preview;
}

/** Next.js 16.5 puts the page's route before its path. */
const ROUTE_SCOPE = /^\/[^/]+\/PAGES\/[\da-f]{64}\/\$/;

export class BuildInfo {
  readonly id: string;
  readonly #notFound: ReadonlySet<string>;
  readonly #secret: string | undefined;

  constructor(server: ServerContext) {
    this.id = server.fs.readFileSync(join(server.serverDistDir, '..', 'BUILD_ID'), 'utf8');
    const manifest = readJson<PrerenderManifest>(server, '../prerender-manifest.json');
    this.#notFound = new Set(manifest?.notFoundRoutes?.map(keyOfPath));
    this.#secret = (
      manifest?.preview ?? readJson<Preview>(server, 'preview-props.json')
    )?.previewModeId;
  }

  /** Whether the page with this cache key returned `notFound` during the build. */
  wasNotFound(key: string): boolean {
    return this.#notFound.has(key.replace(ROUTE_SCOPE, ''));
  }

  /** Whether `res.revalidate` has made the request. A visitor could send the header too. */
  isRevalidation({ _requestHeaders: headers }: ServerContext): boolean {
    return this.#secret !== undefined && headers?.['x-prerender-revalidate'] === this.#secret;
  }
}

function keyOfPath(path: string): string {
  if (path === '/') return '/index';
  return /^\/index(\/|$)/.test(path) ? `/index${path}` : path;
}

/** Which manifests exist depends on the version of Next.js. */
function readJson<T>({ fs, serverDistDir }: ServerContext, path: string): T | undefined {
  try {
    return JSON.parse(fs.readFileSync(join(serverDistDir, path), 'utf8')) as T;
  } catch {
    return undefined;
  }
}

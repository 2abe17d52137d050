/** Reads the files of the @cashe/console package and its libraries into memory. */
import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, extname, join, sep } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

interface ConsoleFile {
  readonly type: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
}

export interface ConsoleFiles {
  /** By their path below `/console/`. */
  readonly files: ReadonlyMap<string, ConsoleFile>;
  /** The Content-Security-Policy header. */
  readonly policy: string;
}

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Maps the URL paths of third-party libraries to the files in their npm packages. */
const libraries: Readonly<Record<string, string>> = {
  'lib/preact.js': 'preact',
  'lib/preact-hooks.js': 'preact/hooks',
  'lib/preact-jsx.js': 'preact/jsx-runtime',
  'lib/uplot.js': 'uplot/dist/uPlot.esm.js',
  'lib/uplot.css': 'uplot/dist/uPlot.min.css',
};

export async function loadConsoleFiles(): Promise<ConsoleFiles> {
  const manifest = createRequire(import.meta.url).resolve('@cashe/console/package.json');
  const { resolve } = createRequire(manifest);
  const paths = new Map(Object.entries(libraries).map(([name, id]) => [name, resolve(id)]));
  // Resolving the module by its name could find the package's CommonJS copy.
  paths.set('lib/units.js', join(dirname(resolve('@cashe/codec/package.json')), 'dist/units.js'));
  for (const folder of ['static', 'dist'].map((name) => join(dirname(manifest), name))) {
    for (const name of await readdir(folder, { recursive: true })) {
      if (extname(name) in types) paths.set(name.replaceAll(sep, '/'), join(folder, name));
    }
  }
  const files = new Map<string, ConsoleFile>();
  for (const [name, path] of paths) {
    const plain = await readFile(path);
    files.set(name === 'index.html' ? '' : name, {
      type: types[extname(name)] ?? '',
      etag: `W/"${digestOf(plain)}"`,
      plain,
      gzipped: await promisify(gzip)(plain),
    });
  }
  return { files, policy: policyOf(String(files.get('')?.plain)) };
}

/** The only inline script is the import map, which is allowed by its hash. */
function policyOf(page: string): string {
  const importMap = /<script type="importmap">(.*?)<\/script>/s.exec(page)?.[1] ?? '';
  return [
    "default-src 'none'",
    // The HTML parser normalizes line ends before the browser hashes the script.
    `script-src 'self' 'sha256-${digestOf(importMap.replaceAll('\r\n', '\n'))}'`,
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; ');
}

function digestOf(content: Buffer | string): string {
  return createHash('sha256').update(content).digest('base64');
}

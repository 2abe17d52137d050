// A bundler would not copy the file that this module reads. So `npm run build` replaces the
// compiled module with one that contains the result. See scripts/embed-parser.mjs.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { withGroupedExits } from './switch-exits.js';

/** PostgreSQL's parser as WebAssembly. */
export function parserBinary(): Uint8Array {
  const file = createRequire(import.meta.url).resolve('libpg-query/wasm/libpg-query.wasm');
  return withGroupedExits(readFileSync(file));
}

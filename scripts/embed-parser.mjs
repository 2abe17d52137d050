// Puts the bytes of PostgreSQL's parser into the compiled @cashe/postgres, because bundlers do not
// copy a file that a package reads. See docs/internals/postgres-queries.md#the-parser.
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';

export function embedParser() {
  const require = createRequire(new URL('../packages/postgres/dist/analysis/', import.meta.url));
  const read = (file) => readFileSync(require.resolve(file));
  const original = read('libpg-query/wasm/libpg-query.wasm');
  const inputs = createHash('sha256').update(original).update(read('./parser/switch-exits.js'));
  const header = `// Written by scripts/embed-parser.mjs from ${inputs.digest('hex')}`;
  const target = require.resolve('./parser/binary.js');
  if (readFileSync(target, 'utf8').startsWith(header)) return;

  const binary = require('./parser/switch-exits.js').withGroupedExits(original);
  const packed = brotliCompressSync(binary, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } });
  const text = `${header}
/*! Contains the WebAssembly file of libpg-query, which is built from libpg_query (BSD 3-Clause
License) and PostgreSQL (PostgreSQL License).

${read('libpg-query/LICENSE')}*/
import { brotliDecompressSync } from 'node:zlib';
export function parserBinary() {
  return brotliDecompressSync(Buffer.from('${packed.toString('base64')}', 'base64'));
}
`;
  // A program that starts meanwhile must not import half of it.
  writeFileSync(`${target}.${process.pid}`, text);
  renameSync(`${target}.${process.pid}`, target);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) embedParser();

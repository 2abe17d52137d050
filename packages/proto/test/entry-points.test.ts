import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from '@jest/globals';

/** The packages that a module imports, directly or through other modules of this package. */
function packagesLoadedBy(entry) {
  const files = new Set([join(__dirname, '../src', entry)]);
  const packages = new Set();
  for (const file of files) {
    for (const [, path] of readFileSync(file, 'utf8').matchAll(/ from ['"](.*)['"];$/gm)) {
      if (path.startsWith('.')) files.add(join(dirname(file), path.replace(/js$/, 'ts')));
      else packages.add(path);
    }
  }
  return [...packages].sort();
}

it('loads gRPC only through the main entry point', () => {
  expect(packagesLoadedBy('index.ts')).toEqual(['@bufbuild/protobuf/wire', '@grpc/grpc-js']);
  expect(packagesLoadedBy('gen/messages.ts')).toEqual(['@bufbuild/protobuf/wire']);
  expect(packagesLoadedBy('gen/log.ts')).toEqual(['@bufbuild/protobuf/wire']);
});

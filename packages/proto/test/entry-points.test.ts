import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as main from '@cashe/proto';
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

it('keeps the stubs of data.proto and the comments out of the main entry point', () => {
  expect(Object.keys(main).filter((name) => /^(Hashes|publicFiles)/.test(name))).toEqual([]);
});

it('loads no gRPC for the messages alone', () => {
  expect(packagesLoadedBy('index.ts')).toEqual(['@bufbuild/protobuf/wire', '@grpc/grpc-js']);
  expect(packagesLoadedBy('gen/messages.ts')).toEqual(['@bufbuild/protobuf/wire']);
  expect(packagesLoadedBy('gen/log.ts')).toEqual(['@bufbuild/protobuf/wire']);
});

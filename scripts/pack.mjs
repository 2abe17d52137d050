// npm run pack [DIRECTORY]   writes a tarball of every published package; default: the root
import { resolve } from 'node:path';
import { pack, publishedPackages } from './packages.mjs';

try {
  const directory = resolve(process.argv[2] ?? '.');
  for (const tarball of pack(publishedPackages(), directory)) console.log(tarball);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}

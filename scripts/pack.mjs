// npm run pack [DIRECTORY]   writes a tarball of every published package; default: the root
import { resolve } from 'node:path';
import { pack, publishedPackages } from './packages.mjs';

/** pnpm looks for a dependency in the registry, but takes a peer from the project's tarballs. */
function withPeers({ folder, manifest }) {
  const dependencies = Object.entries(manifest.dependencies ?? {});
  const own = Object.fromEntries(dependencies.filter(([name]) => name.startsWith('@cashe/')));
  const peerDependencies = { ...own, ...manifest.peerDependencies };
  return { folder, manifest: { ...manifest, peerDependencies } };
}

try {
  const directory = resolve(process.argv[2] ?? '.');
  for (const tarball of pack(publishedPackages().map(withPeers), directory)) console.log(tarball);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}

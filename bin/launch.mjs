// Runs a command of the root package: the workspace's in a checkout, the bundled copy (see
// scripts/bundle.mjs) in an installation from git.
import { existsSync } from 'node:fs';

export async function launch(folder, name) {
  const command = ['packages', 'dist/node_modules/@cashe']
    .map((parent) => new URL(`../${parent}/${folder}/bin/${name}.mjs`, import.meta.url))
    .find((url) => existsSync(url));
  if (command === undefined) {
    console.error(
      `${name}: this installation was not built; reinstall it without --ignore-scripts`,
    );
    process.exit(1);
  }
  await import(command.href);
}

#!/usr/bin/env node
// The `cashe` command of the root package: the workspace's in a checkout, the bundled copy (see
// scripts/bundle.mjs) in an installation from git.
import { existsSync } from 'node:fs';

const workspace = new URL('../packages/cli/bin/cashe.mjs', import.meta.url);
const bundled = new URL('../dist/node_modules/@cashe/cli/bin/cashe.mjs', import.meta.url);
const command = [workspace, bundled].find((url) => existsSync(url));
if (command === undefined) {
  console.error('cashe: this installation was not built; reinstall it without --ignore-scripts');
  process.exit(1);
}
await import(command.href);

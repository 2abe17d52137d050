#!/usr/bin/env node
// The `cashe` command. npm can only link a file that exists at install time, so this committed
// script builds a fresh checkout first.
import { ensureBuild } from './build.mjs';

ensureBuild();
const { main } = await import('../dist/main.js');
await main(process.argv.slice(2));

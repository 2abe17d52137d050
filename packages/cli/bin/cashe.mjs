#!/usr/bin/env node
// The `cashe` command. npm can only link a file that exists at install time, so this committed
// script builds a fresh checkout first.
import { ensureBuild } from './build.mjs';

// Without a listener, this signal opens the debugger of Node.js, which has no authentication.
process.on('SIGUSR1', () => undefined);
ensureBuild();
const args = process.argv.slice(2);
// Relaunch a node before its modules are loaded, because the new process loads them all again.
const { looksLikeServe, relaunchWithV8Options } = await import(
  '../dist/commands/serve/v8-relaunch.js'
);
if (looksLikeServe(args)) relaunchWithV8Options();
const { main } = await import('../dist/main.js');
await main(args);

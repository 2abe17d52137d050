#!/usr/bin/env node
// `npm start`: the same as `cashe dev`.
import { ensureBuild } from './build.mjs';

// As in cashe.mjs, the listener keeps the debugger closed.
process.on('SIGUSR1', () => undefined);
ensureBuild();
const { main } = await import('../dist/main.js');
await main(['dev', ...process.argv.slice(2)]);

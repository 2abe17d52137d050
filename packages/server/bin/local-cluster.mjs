#!/usr/bin/env node
// `npm start`: the same as `cashe dev`.
import { ensureBuild } from './build.mjs';

ensureBuild();
const { main } = await import('../dist/cli/main.js');
await main(['dev', ...process.argv.slice(2)]);

#!/usr/bin/env node
import { launch } from './launch.mjs';

try {
  import.meta.resolve('pg'); // An optional peer of the root package.
} catch {
  console.error('cashe-postgres: the package pg is missing; run npm install pg');
  process.exit(1);
}
await launch('packages/integrations/postgres', 'cashe-postgres');

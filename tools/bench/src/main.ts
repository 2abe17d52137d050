/** Entry point of `npm run bench`. Loads only the code of the selected subcommand. */
import { runSubcommand } from './common/command-line.js';

await runSubcommand(process.argv.slice(2), () => import('./overview.js'), {
  hit: () => import('./hit/main.js'),
  grpc: () => import('./grpc/main.js'),
  typescript: () => import('./typescript/main.js'),
  caching: () => import('./caching/main.js'),
  blog: () => import('./blog/main.js'),
  light: () => import('./light/main.js'),
  registrations: () => import('./registrations/main.js'),
  redis: () => import('./port/main.js'),
  follow: () => import('./follow/main.js'),
  transactions: () => import('./transactions/main.js'),
  memory: () => import('./memory/main.js'),
  limit: () => import('./limit/main.js'),
  split: () => import('./growth/split.js'),
  growth: () => import('./growth/main.js'),
  leadership: () => import('./leadership/main.js'),
});

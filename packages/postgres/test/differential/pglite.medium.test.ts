import { type Server, startPGlite } from '../support/servers.js';
import { play, seeds } from './play.js';
import { prune } from './prune.js';

let server: Server;
beforeAll(async () => {
  server = await startPGlite();
}, 300_000);
afterAll(() => server?.stop());

it.each(seeds(0))(
  'generated queries return from the cache what PGlite returns (seed %i)',
  (seed) => play(server.url, seed, { canCopy: false }),
  600_000,
);

it.each(seeds(0))(
  'generated queries need only the rows that they depend on, in PGlite (seed %i)',
  (seed) => prune(server.url, seed),
  600_000,
);

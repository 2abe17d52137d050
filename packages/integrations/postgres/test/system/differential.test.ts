import { play, seeds } from '../differential/play.js';
import { prune } from '../differential/prune.js';
import { type Server, startPostgres } from '../support/servers.js';

describe.each([15, 18] as const)('PostgreSQL %i', (major) => {
  let server: Server;
  beforeAll(async () => {
    server = await startPostgres(major);
    // Tables without statistics make joins look costly enough to compile.
    await server.query('ALTER ROLE ALL SET jit = off');
  }, 300_000);
  afterAll(() => server?.stop());

  it.each(seeds(major * 500))(
    'generated queries return from the cache what the database returns (seed %i)',
    async (seed) => play(await server.createDatabase(), seed),
    600_000,
  );

  it.each(seeds(major * 500))(
    'generated queries need only the rows that they depend on (seed %i)',
    async (seed) => prune(await server.createDatabase(), seed),
    600_000,
  );
});

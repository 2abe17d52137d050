import { ClusterProcess } from '@cashe/bench';
import { migrationSql } from '@cashe/postgres';
import { afterAll, beforeAll } from '@jest/globals';
import { PRODUCTS } from '../../../packages/integrations/postgres/test/support/application.js';
import {
  type Server,
  startPostgres,
} from '../../../packages/integrations/postgres/test/support/servers.js';
import { Project } from '../support/projects.js';

/** What `prices` returns if its function is cached, and invalidated by the write. */
export const EXPECTED = { seen: [10, 10, 15], loads: 2 };

/** An empty project, whose environment names a database and a cluster. */
export function projectWithServices(): Project {
  const project = new Project();
  let postgres: Server;
  let cluster: ClusterProcess;
  beforeAll(async () => {
    postgres = await startPostgres(18);
    await postgres.query(PRODUCTS + migrationSql());
    cluster = await ClusterProcess.start({ size: 1 });
    Object.assign(project.env, { DATABASE_URL: postgres.url, ENDPOINT: cluster.endpoints[0] });
  }, 600_000);
  afterAll(async () => {
    await Promise.all([postgres?.stop(), cluster?.stop('kill')]);
    project.remove();
  });
  return project;
}

/** Fills and prunes the change log of `@cashe/postgres`. */
import type { Postgres } from './postgres.js';

/** What the log retains. */
export const FULL_LOG_ROWS = 100_000;
/** The distance between the log's checkpoints. */
const STEP_ROWS = 10_000;

/** What a tracked pool runs to begin an epoch, or to add a checkpoint and delete old rows. */
export const PRUNE_SQL = 'SELECT cashe.maintain(false)';

/** Inserts posts with negative ids, which no page shows, each in a transaction of its own. */
export async function insertUnreadPosts(
  postgres: Postgres,
  database: string,
  count: number,
  afterStep?: () => Promise<unknown>,
): Promise<void> {
  for (let done = 0; done < count; done += STEP_ROWS) {
    await postgres.query(
      database,
      `DO $$ BEGIN
        SET synchronous_commit = off;
        FOR n IN ${done + 1} .. ${done + STEP_ROWS} LOOP
          INSERT INTO posts (id, author) VALUES (-n, -n);
          COMMIT;
        END LOOP;
      END $$`,
    );
    await afterStep?.();
  }
}

/** What the triggers and the pruning of their log cost a writer. */
import type { Client } from 'pg';
import { grouped } from '../common/table.js';
import { FULL_LOG_ROWS, insertUnreadPosts, PRUNE_SQL } from './change-log.js';
import type { Postgres } from './postgres.js';

const FLAGS = ['--client=4', '--time=1', '--protocol=prepared'];

/** Returns the seconds that it took. */
async function prune(client: Client): Promise<number> {
  const startMs = performance.now();
  await client.query(PRUNE_SQL);
  await client.query('VACUUM cashe.log');
  return (performance.now() - startMs) / 1_000;
}

/** A trigger that skips a change ends the epoch. */
async function epochOf(client: Client): Promise<string | undefined> {
  return (await client.query('SELECT epoch FROM cashe.log_state')).rows[0]?.epoch;
}

/** Returns a table of rates. The databases `none` and `cashe` take turns of one second. */
export function compareUpdates(
  postgres: Postgres,
  posts: number,
  seconds: number,
): Promise<string[][]> {
  const script = `\\set id random(0, ${posts - 1})
    UPDATE posts SET version = version + 1 WHERE id = :id;`;
  const rows = [
    ['synchronous_commit', 'Updates per second', 'With triggers', 'Ratio', 'With pruning'],
  ];
  return postgres.withClient('cashe', async (client) => {
    // Autovacuum could clean the log during a turn of the other database.
    await client.query('ALTER TABLE cashe.log SET (autovacuum_enabled = off)');
    await prune(client);
    const epoch = await epochOf(client);
    await insertUnreadPosts(postgres, 'none', FULL_LOG_ROWS);
    await insertUnreadPosts(postgres, 'cashe', FULL_LOG_ROWS, () => prune(client));
    for (const name of ['none', 'cashe']) await postgres.query(name, 'VACUUM ANALYZE posts');
    for (const setting of ['on', 'off']) {
      await postgres.query('postgres', `ALTER ROLE postgres SET synchronous_commit = ${setting}`);
      let [plain, tracked, pruneSeconds] = [0, 0, 0];
      const ratios: number[] = [];
      for (let round = 0; round < seconds; round++) {
        const first = await postgres.pgbench('none', script, FLAGS);
        const second = await postgres.pgbench('cashe', script, FLAGS);
        pruneSeconds += await prune(client);
        plain += first / seconds;
        tracked += second / seconds;
        ratios.push(second / first);
      }
      const range = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(2));
      const ratio = `${(tracked / plain).toFixed(2)} (${range.join('-')})`;
      const withPruning = ((tracked / plain) * seconds) / (seconds + pruneSeconds);
      rows.push([setting, grouped(plain), grouped(tracked), ratio, withPruning.toFixed(2)]);
    }
    if (!epoch || epoch !== (await epochOf(client))) {
      throw new Error('the triggers have skipped changes, so the rates are too high');
    }
    return rows;
  });
}

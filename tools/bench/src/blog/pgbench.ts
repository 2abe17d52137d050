/** What the triggers cost a writer that does not wait for invalidations. */
import { grouped } from '../common/table.js';
import type { Postgres } from './postgres.js';

const FLAGS = ['--client=4', '--time=1', '--protocol=prepared'];

/** Returns a table of rates. The databases `none` and `cashe` take turns of one second. */
export async function compareUpdates(
  postgres: Postgres,
  posts: number,
  seconds: number,
): Promise<string[][]> {
  const script = `\\set id random(0, ${posts - 1})
    UPDATE posts SET version = version + 1 WHERE id = :id;`;
  const rows = [['synchronous_commit', 'Updates per second', 'With triggers', 'Ratio']];
  for (const setting of ['on', 'off']) {
    await postgres.query('postgres', `ALTER ROLE postgres SET synchronous_commit = ${setting}`);
    let [plain, tracked] = [0, 0];
    const ratios: number[] = [];
    for (let round = 0; round < seconds; round++) {
      const first = await postgres.pgbench('none', script, FLAGS);
      const second = await postgres.pgbench('cashe', script, FLAGS);
      // Nothing prunes the log here, and triggers do less work once it is full.
      await postgres.query('cashe', "TRUNCATE cashe.log; SELECT setval('cashe.log_rows', 0)");
      plain += first / seconds;
      tracked += second / seconds;
      ratios.push(second / first);
    }
    const range = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(2));
    const ratio = `${(tracked / plain).toFixed(2)} (${range.join('-')})`;
    rows.push([setting, grouped(plain), grouped(tracked), ratio]);
  }
  return rows;
}

/** The first seconds of an instance that starts beside a full change log. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { say } from '../common/command-line.js';
import { grouped, markdownTable } from '../common/table.js';
import { FULL_LOG_ROWS, insertUnreadPosts } from './change-log.js';
import type { ReadRequest, ReadResponse, Setup } from './new-process-child.js';
import type { Options } from './options.js';
import type { Postgres } from './postgres.js';
import { resultRows, Tally } from './tally.js';
import type { Reader, Traffic } from './traffic.js';

/** How long the usual traffic runs after each tenth of the log's rows. */
const STEP_SECONDS = 0.5;

async function withChild(setup: Setup, use: (reader: Reader) => Promise<void>): Promise<void> {
  const child = fork(new URL('new-process-child.js', import.meta.url));
  const exited = once(child, 'exit').then(() => {
    throw new Error('the new process has exited');
  });
  const waiting = new Map<number, (response: ReadResponse) => void>();
  let sent = 0;
  const read: Reader['read'] = (name, id) =>
    new Promise((resolve) => {
      waiting.set(++sent, resolve);
      child.send({ serial: sent, name, id } satisfies ReadRequest);
    });
  const run = async (): Promise<void> => {
    child.send(setup);
    await once(child, 'message');
    child.on('message', (response: ReadResponse) => {
      waiting.get(response.serial)!(response);
      waiting.delete(response.serial);
    });
    await use({ read });
  };
  await Promise.race([exited, run()]).finally(() => child.kill());
}

/** Prints a row for each second, and returns the tallies. */
export async function watchNewProcess(
  postgres: Postgres,
  { traffic, url, endpoint }: { traffic: Traffic; url: string; endpoint: string },
  { app, poolSize, seconds }: Options,
): Promise<Map<string, Tally>> {
  const [before, others] = [new Tally(), new Tally()];
  await insertUnreadPosts(postgres, 'cashe', FULL_LOG_ROWS, () =>
    traffic.run(STEP_SECONDS, before),
  );
  const { rows } = await postgres.query('cashe', 'SELECT count(*)::int FROM cashe.log');
  const tallies = new Map([['the others, while the log fills', before]]);
  const startMs = performance.now();
  await withChild({ app, url, endpoint, poolSize }, async (reader) => {
    const startUp = `${grouped(performance.now() - startMs)} ms`;
    say(`The log has ${grouped(rows[0].count)} rows. The new process was ready after ${startUp}.`);
    for (let second = 1; second <= seconds; second++) {
      const tally = new Tally();
      tallies.set(`the new process, second ${second}`, tally);
      await Promise.all([traffic.runReads(reader, 1, tally), traffic.run(1, others)]);
    }
  });
  tallies.set('the others, meanwhile', others);
  say(markdownTable(resultRows('Instances', tallies)));
  return tallies;
}

/**
 * Redis accepts FAILOVER if it has any replica, and then blocks writes until one has caught up. The
 * import never counts as caught up, so this aborts a failover that has no other candidate.
 */

import type { LiveSource } from '../source/live-source.js';
import { fieldIn } from '../source/redis-info.js';
import { NotReady, nameOf, type Readable, RedisError, textOf } from '../source/redis-source.js';
import type { RedisUrl } from '../source/redis-url.js';

/** The checks do not wait for a round, which can take minutes. */
const CHECK_EVERY_MS = 250;
/** Imports announce no valid port. */
const REAL_REPLICA = /^slave\d+:ip=[^,]+,port=[1-9]/m;

export class FailoverGuard {
  readonly #source: LiveSource;
  readonly #print: (line: string) => void;
  readonly #timer: NodeJS.Timeout;
  #running: Promise<void> | undefined;
  #hasWarned = false;

  constructor(source: LiveSource, print: (line: string) => void) {
    this.#source = source;
    this.#print = print;
    this.#timer = setInterval(() => {
      this.#running ??= this.#checkAll().then(() => {
        this.#running = undefined;
      });
    }, CHECK_EVERY_MS);
  }

  /** Checks a last time. Call it after the replica links have closed. */
  async end(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([this.#running, this.#checkAll()]);
  }

  /** Leaves it to the rounds to report a server that fails. */
  async #checkAll(): Promise<void> {
    const { connections, layout } = this.#source;
    await Promise.allSettled(
      layout.servers.map(({ url }) =>
        connections.probe(url, (redis) =>
          this.#check(redis, url).catch((error: unknown) => {
            // A rejection closes the connection, which the rounds use too.
            if (!(error instanceof NotReady || error instanceof RedisError)) throw error;
          }),
        ),
      ),
    );
  }

  async #check(redis: Readable, url: RedisUrl): Promise<void> {
    const info = textOf(await redis.call('INFO', 'replication'));
    if (fieldIn(info, 'master_failover_state') !== 'waiting-for-sync' || REAL_REPLICA.test(info)) {
      this.#hasWarned = false;
      return;
    }
    const subject = `the FAILOVER of ${nameOf(url)}, which has no replica that can take over`;
    try {
      await redis.call('FAILOVER', 'ABORT');
      this.#print(`aborted ${subject}`);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (this.#hasWarned || /no failover in progress/i.test(error.message)) return;
      this.#hasWarned = true;
      this.#print(`may not abort ${subject}; it blocks writes until you run FAILOVER ABORT`);
    }
  }
}

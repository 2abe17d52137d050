// Seeded `consume` loops on virtual time. Whatever a loop does, every entry ends as acknowledged or
// as a dead letter, and only a failure causes a second delivery.
import type { Commands } from '@cashe/client';
import { expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { stopRealTime } from './support/real-time.js';

// Scaled down, so that a backlog of a few entries exceeds each limit.
jest.doMock('../../../client/src/commands/consume/limits.js', () => ({
  UNSETTLED_MAX: 8,
  FORGOTTEN_AFTER_MS: 10_000,
  CHECK_INTERVAL_MS: 1_000,
}));
stopRealTime();

const DELIVERIES_MAX = 3;
const SECONDS_MAX = 300;

const plans = fc.record({
  /** The size of the pool, or 0 for a loop that runs its jobs in order. */
  width: fc.integer({ min: 0, max: 2 }),
  settles: fc.constantFrom('ack', 'commit', 'xack', 'late', 'batch'),
  loops: fc.constantFrom(1, 1, 2),
  count: fc.constantFrom(1, 5),
  mayThrow: fc.constantFrom(false, false, false, true),
  jobs: fc.array(
    fc.record({
      seconds: fc.constantFrom(0, 1, 3, 3),
      failure: fc.constantFrom(...Array(10).fill('none'), 'swallow', 'poison', 'retry', 'throw'),
    }),
    { minLength: 12, maxLength: 20, size: 'max' },
  ),
});

class Application {
  readonly deliveries: number[];
  readonly reports: string[] = [];
  queuedMax = 0;
  second = 0;
  #sleepers: { readonly until: number; wake(): void }[] = [];

  constructor(
    readonly commands: Commands,
    readonly plan,
  ) {
    this.deliveries = plan.jobs.map(() => 0);
  }

  tick(): void {
    this.second++;
    for (const { until, wake } of this.#sleepers) if (until <= this.second) wake();
    this.#sleepers = this.#sleepers.filter(({ until }) => until > this.second);
  }

  async sleep(seconds: number): Promise<void> {
    const until = this.second + seconds;
    if (seconds > 0) await new Promise<void>((wake) => this.#sleepers.push({ until, wake }));
  }

  /** Starts the loop again when it throws, as a supervisor would. */
  async supervise(consumer: string): Promise<void> {
    for (let hasEnded = false; !hasEnded; ) {
      hasEnded = await this.#loop(consumer).then(
        () => true,
        (error) => (error.message === 'the job failed' ? false : Promise.reject(error)),
      );
    }
  }

  async #loop(consumer: string): Promise<void> {
    const { commands, plan } = this;
    const batch = [];
    const flush = () => Promise.all(batch.splice(0).map((job) => job.ack()));
    let running = 0;
    let queued = 0;
    const run = async (job): Promise<void> => {
      queued--;
      const { failure, seconds } = plan.jobs[job.fields.at];
      const isFirst = job.deliveries === 1;
      if (failure === 'poison' || (failure === 'swallow' && isFirst)) return;
      if (failure === 'retry' && isFirst) return flush().then(() => job.retry({ delayMs: 2_000 }));
      running++;
      await this.sleep(seconds);
      running--;
      if (plan.settles === 'ack') await job.ack();
      if (plan.settles === 'commit') await job.commit(() => []);
      if (plan.settles === 'xack') await commands.xack('jobs', 'g', job.id);
      if (plan.settles === 'late') void this.sleep(2).then(job.ack).catch(ignore);
      if (plan.settles !== 'batch') return;
      // In order, a batch takes longer to fill than an entry takes to count as forgotten.
      if (batch.push(job) >= (plan.width === 0 ? 6 : 2)) await flush();
      else void this.sleep(2).then(() => running === 0 && flush().catch(ignore));
    };
    const pool = Array.from({ length: plan.width }, () => Promise.resolve());
    const onError = (error) => this.reports.push(error.code);
    const options = { group: 'g', consumer, count: plan.count, claimAfterMs: 4_000, onError };
    for await (const job of commands.consume('jobs', {
      ...options,
      maxDeliveries: DELIVERIES_MAX,
    })) {
      const { failure } = plan.jobs[job.fields.at];
      const isFirst = ++this.deliveries[job.fields.at] === 1;
      if (plan.mayThrow && failure === 'throw' && isFirst) throw new Error('the job failed');
      this.queuedMax = Math.max(this.queuedMax, ++queued);
      if (plan.width === 0) await run(job);
      else
        pool.push(
          pool
            .shift()
            .then(() => run(job))
            .catch(ignore),
        );
    }
  }
}

function ignore(): void {}

async function check(plan): Promise<Application> {
  const { TestCluster } = await import('../src/index.js');
  const cluster = new TestCluster();
  const { commands } = cluster.connect();
  const app = new Application(commands, plan);
  const ids = await Promise.all(plan.jobs.map((_, at) => commands.xadd('jobs', '*', { at })));
  const loops = Array.from({ length: plan.loops }, (_, at) => app.supervise(`loop-${at}`));
  const isDone = async () =>
    !app.deliveries.includes(0) && (await commands.xpending('jobs', 'g', {})).count === 0;
  try {
    while (!(await isDone())) {
      if (app.second > SECONDS_MAX) throw new Error('an entry stays pending or undelivered');
      await cluster.advance(1_000);
      app.tick();
    }
    const dead = (await commands.xrange('jobs:dead', '-', '+', {})).map(
      ({ fields }) => fields['cashe:id'],
    );
    const poisoned = ids.filter((_, at) => plan.jobs[at].failure === 'poison');
    // A loop that throws drops the entries that it holds, so they may be delivered again too.
    if (plan.mayThrow) expect(dead).toEqual(expect.arrayContaining(poisoned));
    else {
      const expected = { poison: DELIVERIES_MAX, swallow: 2, retry: 2, none: 1, throw: 1 };
      expect(app.deliveries).toEqual(plan.jobs.map(({ failure }) => expected[failure]));
      expect(dead.sort()).toEqual(poisoned.sort());
      const swallowed = plan.jobs.filter(({ failure }) => failure === 'swallow');
      expect(app.reports.filter((code) => code === 'DEADLINE_EXCEEDED')).toHaveLength(
        swallowed.length + DELIVERIES_MAX * poisoned.length,
      );
    }
  } finally {
    await cluster.close();
    await Promise.all(loops.map((loop) => Promise.race([loop, undefined])));
  }
  return app;
}

it('ends every entry, and repeats only those that have failed', async () => {
  const reached = { limit: 0, forgotten: 0 };
  const property = fc.asyncProperty(fc.noBias(plans), async (plan) => {
    const app = await check(plan);
    // The pool of a loop that has thrown may settle entries that the next loop has queued.
    if (!plan.mayThrow) expect(app.queuedMax).toBeLessThanOrEqual(8);
    if (app.queuedMax >= 7) reached.limit++;
    if (app.reports.includes('DEADLINE_EXCEEDED')) reached.forgotten++;
  });
  await fc.assert(property, { numRuns: 30, endOnFailure: true });
  expect(Math.min(reached.limit, reached.forgotten)).toBeGreaterThan(3);
});

it.each([
  ['a pool with a long backlog', { width: 1, settles: 'ack' }],
  ['a batch that fills slowly', { width: 0, settles: 'batch' }],
])('repeats nothing for %s', async (_, style) => {
  const jobs = Array(20).fill({ seconds: 3, failure: 'none' });
  expect((await check({ loops: 1, count: 5, jobs, ...style })).deliveries).not.toContain(2);
});

it('repeats a swallowed failure while the loop is still busy with a backlog', async () => {
  const jobs = [{ failure: 'swallow' }, ...Array(20).fill({ seconds: 3, failure: 'none' })];
  const app = await check({ width: 0, settles: 'ack', loops: 1, count: 1, jobs });
  expect(app.second).toBeLessThan(20 * 3 + 5);
});

it('reports once that a loop which settles nothing has reached its limit', async () => {
  const jobs = Array(9).fill({ failure: 'poison' });
  const { reports } = await check({ width: 0, loops: 1, count: 1, jobs });
  expect(reports.filter((code) => code === 'RESOURCE_EXHAUSTED')).toHaveLength(1);
});

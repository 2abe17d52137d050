// Workers that wait in the SDK get every job exactly once, while leaders are killed and frozen.
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';

const timeoutMs = 120_000;
const WORKERS = 200;

it('delivers each job once across a killed and a frozen leader', async () => {
  const cluster = await ClusterProcess.start();
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  const producer = await connect({ endpoints, timeoutMs, connectTimeoutMs: timeoutMs });
  const consumer = await connect({ endpoints, timeoutMs: 300, connectTimeoutMs: timeoutMs });
  const stop = new AbortController();
  const { signal } = stop;
  const [popped, read, failures] = [[], [], []];
  const repeat = async (step) => {
    while (!signal.aborted) {
      // Only a wait that could not begin, or was aborted, may fail.
      await step().catch((error) => error.outcome === 'notCommitted' || failures.push(error));
    }
  };
  const { commands } = consumer;
  const pop = async () => popped.push((await commands.blpop(['jobs'], 0, { signal })).element);
  const follow = async () => {
    const { log } = await commands.xread({ log: read.at(-1) ?? 0 }, { block: 0, signal });
    read.push(...log.map(({ id }) => id));
  };
  const workers = [...new Array(WORKERS).fill(pop), follow].map(repeat);
  const [jobs, ids] = [[], []];
  const push = async () => {
    const more = Array.from({ length: WORKERS / 2 }, (_, at) => String(jobs.length + at));
    jobs.push(...more);
    ids.push(await producer.commands.xadd('log', '*', { f: 1 }));
    await producer.commands.rpush('jobs', ...more);
  };
  const delivered = () =>
    waitUntil('all jobs are delivered', timeoutMs, async () => {
      const isDone = popped.length >= jobs.length && read.length >= ids.length;
      return isDone || failures.length > 0 || undefined;
    });
  try {
    await push();
    await delivered();
    for (const fault of ['kill', 'pause']) {
      const leader = await cluster.leader(timeoutMs);
      // The fault hits while half of the workers pop and the others wait.
      await push();
      await leader[fault]();
      await push();
      await delivered();
      if (fault === 'kill') leader.start();
      else leader.resume();
      await cluster.waitUntilServing(timeoutMs);
    }
    expect(failures).toEqual([]);
    expect([popped.sort(), read]).toEqual([jobs.sort(), ids]);
  } finally {
    stop.abort();
    await Promise.all([producer.close(), consumer.close(), ...workers]);
    await cluster.stop('kill');
  }
}, 600_000);

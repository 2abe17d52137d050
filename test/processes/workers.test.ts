// Each entry's writes commit exactly once, while workers and leaders are killed and frozen.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';

const timeoutMs = 120_000;
const JOBS_PER_FAULT = 60;

/** A job marked `stall` reports itself and then waits, so that a fault finds it unfinished. */
const program = `
  import { connect } from '@cashe/client';
  const [consumer, ...endpoints] = process.argv.slice(1);
  const { commands } = await connect({ endpoints, timeoutMs: 500, connectTimeoutMs: ${timeoutMs} });
  const options = { group: 'g', consumer, concurrency: 4, claimAfterMs: 1000, retryDelayMs: 0 };
  const onError = (error, id) => process.send({ code: error.code, id });
  commands.work('jobs', { ...options, onError }, async (job) => {
    const commit = () => job.commit((tx) => [tx.hincrby('runs', job.id, 1)]);
    if (job.fields.stall === 'yes' && job.deliveries === 1) {
      process.send({ stalled: true });
      await new Promise((resolve) => process.once('message', resolve));
    }
    await commit();
  });
  process.on('disconnect', () => process.exit());`;

it('commits each entry once across killed and frozen workers and leaders', async () => {
  const cluster = await ClusterProcess.start();
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  const cashe = await connect({ endpoints, timeoutMs, connectTimeoutMs: timeoutMs });
  const { commands } = cashe;
  const [ids, messages] = [[], []];
  const workers = ['a', 'b', 'c'].map((name) => {
    const args = ['--input-type=module', '-e', program, name, ...endpoints];
    const worker = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
    worker.on('message', (message) => messages.push({ ...(message as object), worker }));
    return worker;
  });
  const exits = workers.map((worker) => once(worker, 'exit'));
  const until = (what, find) => waitUntil(what, timeoutMs, async () => (await find()) || undefined);
  const add = async () => {
    const added = Array.from({ length: JOBS_PER_FAULT }, () =>
      commands.xadd('jobs', '*', { n: 1 }),
    );
    ids.push(...(await Promise.all(added)));
  };
  const done = () =>
    until('all jobs ran', async () => (await commands.hlen('runs')) === ids.length);
  try {
    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
      messages.length = 0;
      const id = await commands.xadd('jobs', '*', { stall: 'yes' });
      ids.push(id);
      const { worker } = await until('a job stalls', () => messages.find((one) => one.stalled));
      const leader = await cluster.leader(timeoutMs);
      await add();
      worker.kill(signal);
      await leader.kill();
      await add();
      await done();
      leader.start();
      await cluster.waitUntilServing(timeoutMs);
      if (signal === 'SIGKILL') continue;
      worker.kill('SIGCONT');
      worker.send('go on');
      const late = await until('the late commit fails', () =>
        messages.find((one) => one.id === id),
      );
      expect(late.code).toBe('CONDITION_FAILED');
    }
    expect(await commands.hgetall('runs')).toEqual(Object.fromEntries(ids.map((id) => [id, '1'])));
    expect(await commands.xpending('jobs', 'g', {})).toMatchObject({ count: 0 });
  } finally {
    for (const worker of workers) worker.kill('SIGKILL');
    await Promise.all([cashe.close(), ...exits]);
    await cluster.stop('kill');
  }
}, 600_000);

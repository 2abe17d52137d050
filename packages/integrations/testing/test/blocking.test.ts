import { execFileSync } from 'node:child_process';
import { TestCluster } from '../src/index.js';
import { blockingContract } from './support/blocking-contract.js';

const HOUR_MS = 3_600_000;
let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});

describe('as on a real cluster', () => blockingContract(async () => cluster.connect()));

describe('a wait', () => {
  afterEach(() => cluster.close());

  it('lasts until its own timeout on the clock, whatever the timeout of the client', async () => {
    const { commands } = cluster.connect({ timeoutMs: 1000 });
    const replies = [];
    void commands.blpop('jobs', 3600).then((reply) => replies.push(reply));
    void commands.xread('BLOCK', HOUR_MS, 'STREAMS', 's', '$').then((reply) => replies.push(reply));
    const popped = commands.blpop('jobs', 0);
    await commands.del('other');
    await cluster.advance(HOUR_MS / 2);
    expect(replies).toEqual([]);
    await cluster.advance(HOUR_MS);
    expect(replies).toEqual([null, null]);
    await commands.rpush('jobs', 'a');
    expect(await popped).toEqual(['jobs', 'a']);
  });

  it('keeps the process alive until it ends', () => {
    // The timer of AbortSignal.timeout does not keep a process alive.
    const program = `
      const { commands } = new (require('@cashe/testing').TestCluster)().connect();
      const signal = AbortSignal.timeout(1000);
      commands.blpop(['jobs'], 0, { signal }).catch(({ code }) => console.log(code));`;
    const options = { cwd: __dirname, encoding: 'utf8', timeout: 60_000 } as const;
    expect(execFileSync(process.execPath, ['-e', program], options)).toBe('ABORTED\n');
  });

  it('outlasts an outage, but cannot begin during one', async () => {
    const { commands } = cluster.connect();
    const waits = [commands.blpop('jobs', 0), commands.xread('BLOCK', 0, 'STREAMS', 's', '$')];
    await commands.del('other');
    await cluster.advance(10);
    cluster.stop();
    const late = commands.blpop('jobs', 0).catch((error) => error);
    await cluster.advance(60_000);
    expect(await late).toMatchObject({ code: 'DEADLINE_EXCEEDED', outcome: 'notCommitted' });
    cluster.start();
    const other = cluster.connect().commands;
    await Promise.all([other.rpush('jobs', 'a'), other.xadd('s', '1-1', 'f', 'v')]);
    await cluster.advance(5000);
    expect(await Promise.all(waits)).toEqual([['jobs', 'a'], { s: [['1-1', ['f', 'v']]] }]);
  });
});

import { once } from 'node:events';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { MessageChannel, Worker } from 'node:worker_threads';
import { afterEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { backlogCells, MainBacklog, ThreadBacklog } from '../../../src/net/threads/backlog.js';
import { Channel } from '../../../src/net/threads/channel.js';
import { until, untilSteady } from '../../support/until.js';

const built = pathToFileURL(join(__dirname, '../../../dist/net/threads/channel.js'));
const sharedCounter = () => new Int32Array(new SharedArrayBuffer(4));
let worker: Worker;

/** Runs `script` on a thread, with its `channel` and a function that counts a `step`. */
async function start(script: string) {
  const { port1, port2 } = new MessageChannel();
  const [cells, steps] = [backlogCells(), sharedCounter()];
  const source = `import(${JSON.stringify(built)}).then(({ Channel }) => {
    const { workerData, parentPort } = require('node:worker_threads');
    const channel = new Channel(workerData, 'thread');
    const step = () => Atomics.add(workerData.steps, 0, 1);
    parentPort.postMessage('started');
    ${script}
  })`;
  const workerData = { port: port2, cells, steps };
  worker = new Worker(source, { eval: true, workerData, transferList: [port2], execArgv: [] });
  await once(worker, 'message');
  const channel = new Channel({ port: port1, cells }, 'main');
  return { channel, steps: () => Atomics.load(steps, 0) };
}

afterEach(() => worker?.terminate());

it('delivers text and bytes of any size in order, in both directions', async () => {
  const { channel } = await start(`channel.listen({
    onRecord: (kind, id, data) => channel[kind === 1 ? 'send' : 'sendBytes'](kind, id, data),
  })`);
  const echoed: unknown[] = [];
  channel.listen({
    onRecord: (kind, id, data) => echoed.push([kind, id, data.toString('latin1')]),
  });
  const length = fc.oneof(fc.nat(9), fc.nat(90_000), fc.constantFrom(65_535, 65_536, 65_537));
  const records = fc.array(fc.tuple(fc.constantFrom(1, 2), length), { maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(records, async (shapes) => {
      const sent = shapes.map(([kind, size], id) => {
        const bytes = Buffer.alloc(size, `${id}\xff\0`, 'latin1');
        const text = bytes.toString('latin1');
        if (kind === 1) channel.send(kind, id, text);
        else channel.sendBytes(kind, id, bytes);
        bytes.fill(0);
        return [kind, id, text];
      });
      await until(() => echoed.length === sent.length, 'the echo');
      expect(echoed.splice(0)).toEqual(sent);
    }),
  );
});

it('blocks a thread that is a mebibyte ahead, until the main thread catches up', async () => {
  const { channel, steps } = await start(
    `while (step() < 500) channel.send(1, 0, 'x'.repeat(100_000))`,
  );
  await until(() => steps() > 10, 'a full backlog');
  expect(await untilSteady(steps)).toBe(11);
  channel.listen({ onRecord: () => undefined });
  await until(() => steps() > 500, 'the rest');
});

it('blocks a thread while the main thread hangs', async () => {
  const { channel, steps } = await start('channel.send(1, 0); setInterval(step, 1)');
  const blockedAt = await untilSteady(steps);
  channel.listen({ onRecord: () => undefined });
  await until(() => steps() > blockedAt, 'the thread to go on');
});

it('makes the main thread wait for a thread that is behind, unless it has stalled', () => {
  const cells = backlogCells();
  const [main, thread] = [new MainBacklog(cells), new ThreadBacklog(cells)];
  const now = jest.spyOn(performance, 'now').mockReturnValue(0);
  const wait = jest.spyOn(Atomics, 'wait').mockImplementation(() => {
    thread.onReceived(2 ** 20);
    return 'ok';
  });
  const waitsAfter = (mebibytes: number): number => {
    wait.mockClear();
    main.onPosted(mebibytes * 2 ** 20);
    main.onPassEnded();
    return wait.mock.calls.length;
  };
  // The positions wrap on the way.
  const progressing = [4, 3, 1500, 1500, 1500].map(waitsAfter);
  wait.mockReturnValue('timed-out');
  const stalled = [9, 9].map(waitsAfter);
  for (const spy of [now, wait]) spy.mockRestore();
  expect(progressing).toEqual([0, 3, 1500, 1500, 1500]);
  expect(stalled).toEqual([1, 0]);
});

import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { until } from '../../../../server/test/support/until.js';
import { runHere } from '../../../src/main.js';
import { fakeIo } from '../../support/io.js';

const nodes = new RestNodes();
let address = '';
let cashe: Cashe;
beforeAll(async () => {
  address = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [address], timeoutMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await nodes.stopAll();
});

/** Runs the command, publishes once it has subscribed, and returns what it printed. */
async function printed([command, ...args], published, options = {}) {
  const io = fakeIo(options);
  const exited = runHere([command, `--endpoint=${address}`, '--timeout=60000', ...args], io);
  await until(() => io.errorLines.length > 0);
  for (const words of published) await cashe.commands.execute(words);
  return [await exited, ...io.out];
}

const published = [
  ['PUBLISH', 'a', 'one\n\x1b[2J\u009b'],
  ['PUBLISH', Uint8Array.of(0x62, 0xff), Uint8Array.of(0xfe, 0x1b)],
  ['SPUBLISH', 's', ''],
];
const names = ['a', '--pattern=b*', '--pattern=c*', '--shard-channel=s', '--limit=3'];

it('prints one line per message, safe for a terminal', async () => {
  expect(await printed(['subscribe', ...names], published)).toEqual([
    0,
    'message "a" "one\\n\\u001b[2J\\u009b"\n',
    'message "b\\xff" "\\xfe\\x1b"\n',
    'message "s" ""\n',
  ]);
});

it('prints JSON that loses no byte', async () => {
  const [, ...lines] = await printed(['subscribe', ...names, '--json'], published);
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { kind: 'message', channel: 'a', message: published[0][2] },
    { kind: 'message', channel: { base64: 'Yv8=' }, pattern: 'b*', message: { base64: '/hs=' } },
    { kind: 'message', channel: 's', message: '', shard: true },
  ]);
});

it('runs for exec PSUBSCRIBE, until its reader leaves', async () => {
  const lines = await printed(['exec', 'PSUBSCRIBE', 'x*'], [['PUBLISH', 'xy', '1']], { reads: 1 });
  expect(lines).toEqual([0, 'message "xy" "1"\n']);
});

it('needs a channel', async () => {
  expect(await printed(['subscribe'], [])).toEqual([2]);
});

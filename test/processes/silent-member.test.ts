// A command must exit after printing its result, even if a member's machine is unreachable. A
// paused process with a full accept queue stands in for that machine, since the kernel then drops
// new connections silently.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import { casheCommand } from './support/server-process.js';

/** Enough to fill the accept queue, which holds two. */
const CONNECTIONS = 8;
/** Half of the kernel's connect timeout. */
const COMMAND_MS_MAX = 60_000;

const sockets: Socket[] = [];
let hand: ByHand;

beforeAll(async () => {
  hand = await ByHand.plan('raft0', 'raft1');
});

afterAll(async () => {
  for (const socket of sockets) socket.destroy();
  await hand?.end();
});

async function silence(address: string): Promise<() => void> {
  const [host = '', port = ''] = address.split(':');
  const script =
    `require('node:net').createServer().listen({ host: '${host}', port: ${port}, backlog: 1 }, ` +
    "() => console.log('listening'))";
  const listener = spawn(process.execPath, ['-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(listener.stdout, 'data');
  listener.kill('SIGSTOP');
  for (let i = 0; i < CONNECTIONS; i += 1) {
    sockets.push(connect({ host, port: Number(port) }).on('error', () => undefined));
  }
  await once(sockets[0] as Socket, 'connect');
  return () => listener.kill('SIGKILL');
}

it('`cashe status` exits although a member is unreachable', async () => {
  await hand.start('raft0').serves();
  const member = await hand.join('raft1', 'raft0');
  await member.kill();
  const { client } = hand.place('raft1');
  const end = await silence(client);
  const endpoint = `--endpoint=${hand.place('raft0').client}`;
  const args = [casheCommand, 'status', endpoint, '--timeout=2000'];
  const ended = await new Promise((resolve) => {
    execFile(process.execPath, args, { timeout: COMMAND_MS_MAX }, (error, stdout) => {
      resolve({ code: error?.code, killed: error?.killed, stdout });
    });
  });
  end();
  const stdout = expect.stringMatching(new RegExp(`raft1 +${client} +no answer`));
  expect(ended).toEqual({ code: 1, killed: false, stdout });
});

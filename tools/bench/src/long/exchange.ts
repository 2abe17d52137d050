/** Sends commands without parsing their replies, so that the client's own time does not count. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { hostAndPort } from '../clients/redis-client.js';
import type { Command } from './cases.js';

const END = 'end of the replies';
const LAST_REPLY = `${END}\r\n`;

/** All arguments must be ASCII. */
function encode(command: Command): string {
  return `*${command.length}\r\n${command.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
}

/** Returns the seconds until the last reply has arrived. Throws if a reply is an error. */
export async function exchange(endpoint: string, commands: readonly Command[]): Promise<number> {
  const request = Buffer.from([...commands, ['ECHO', END]].map(encode).join(''), 'latin1');
  const socket = connect(hostAndPort(endpoint)).setEncoding('latin1');
  await once(socket, 'connect');
  const chunks = ['\n'];
  let tail = '';
  const startMs = performance.now();
  socket.write(request);
  for await (const chunk of socket) {
    chunks.push(chunk);
    tail = (tail + chunk).slice(-LAST_REPLY.length);
    if (tail === LAST_REPLY) break;
  }
  const seconds = (performance.now() - startMs) / 1000;
  if (tail !== LAST_REPLY) throw new Error(`${endpoint} closed the connection`);
  const error = /\n-(.*)\r/.exec(chunks.join(''))?.[1];
  if (error !== undefined) throw new Error(`${commands.at(-1)?.[0]} failed: ${error}`);
  return seconds;
}

/**
 * The limit for SET on the Redis port: a Node.js server that only replicates over TCP and syncs,
 * without Raft, sessions or gRPC. Run it as `bare-server.js PORT FILE FOLLOWER...`. It replies once
 * a majority of three has synced. A follower is the same server, with the leader as its client.
 */
import { connect, createServer, type Socket } from 'node:net';
import { hostAndPort } from '../clients/redis-client.js';
import { SkeletonLog } from './log.js';

const OK = '+OK\r\n';

/** The SETs of one read from a socket. */
interface Request {
  readonly socket: Socket;
  readonly commands: readonly string[][];
  /** The number of SETs that the server has received up to and including these. */
  readonly position: number;
}

const [port = '', file = '', ...addresses] = process.argv.slice(2);
const log = new SkeletonLog(file);
const values = new Map<string, string>();
const waiting: Request[] = [];
/** How many SETs each server has synced, this one first. */
const synced = [0, ...addresses.map(() => 0)];
let received = 0;
let unlogged = '';
let isLogging = false;

const followers = addresses.map((address, at) => {
  const socket = connect({ ...hostAndPort(address), noDelay: true });
  return socket.on('data', () => onSynced(at + 1, Math.floor(socket.bytesRead / OK.length)));
});

function onSynced(server: number, count: number): void {
  synced[server] = count;
  const committed = synced.toSorted((a, b) => b - a)[synced.length >> 1]!;
  while (waiting.length > 0 && waiting[0]!.position <= committed) {
    const { socket, commands } = waiting.shift()!;
    for (const args of commands) values.set(args[1]!, args[2]!);
    socket.write(OK.repeat(commands.length), 'latin1');
  }
}

function replicate(): void {
  isLogging = unlogged !== '';
  if (!isLogging) return;
  const [bytes, count] = [Buffer.from(unlogged, 'latin1'), received];
  unlogged = '';
  for (const follower of followers) follower.write(bytes);
  log.append(bytes, () => {
    onSynced(0, count);
    setImmediate(replicate);
  });
}

/** Adds the complete commands at the start of `input`, and returns where they end. */
function parse(input: string, commands: string[][]): number {
  for (let end = 0; ; ) {
    let pos = input.indexOf('\n', end) + 1;
    if (pos === 0) return end;
    const args: string[] = [];
    for (let left = Number(input.slice(end + 1, pos - 2)); left > 0; left--) {
      const start = input.indexOf('\n', pos) + 1;
      pos = start + Number(input.slice(pos + 1, start - 2)) + 2;
      if (start === 0 || pos > input.length) return end;
      args.push(input.slice(start, pos - 2));
    }
    commands.push(args);
    end = pos;
  }
}

/** The benchmark asks for the CPU time and a value, but never in one pipeline with SETs. */
function replyTo([name = '', key = '']: readonly string[]): string {
  const { user, system } = process.cpuUsage();
  const info = `used_cpu_user:${user / 1e6}\r\nused_cpu_sys:${system / 1e6}\r\n`;
  const text = { info, get: values.get(key) ?? '' }[name];
  return text === undefined
    ? `-ERR unknown command '${name}'\r\n`
    : `$${text.length}\r\n${text}\r\n`;
}

createServer({ noDelay: true }, (socket) => {
  let input = '';
  socket.on('error', () => undefined); // The client disconnected.
  socket.on('data', (chunk: Buffer) => {
    input += chunk.toString('latin1');
    const commands: string[][] = [];
    const end = parse(input, commands);
    if (commands[0]?.[0] === 'SET') {
      received += commands.length;
      waiting.push({ socket, commands, position: received });
      unlogged += input.slice(0, end);
      if (!isLogging) setImmediate(replicate);
      isLogging = true;
    } else {
      for (const args of commands) socket.write(replyTo(args), 'latin1');
    }
    input = input.slice(end);
  });
}).listen(Number(port), '127.0.0.1');

/**
 * The limit for SET on the Redis port: a Node.js server that only replicates over TCP and syncs,
 * without Raft, sessions or gRPC. Run it as `bare-server.js PORT FILE FOLLOWER...`. It replies once
 * a majority of three has synced. A follower is the same server, with the leader as its client.
 */
import { connect, createServer, type Socket } from 'node:net';
import { hostAndPort } from '../clients/redis-client.js';
import { BareLog } from './log.js';

const OK = '+OK\r\n';

/** The SETs of one read from a socket. */
interface Request {
  readonly socket: Socket;
  readonly commands: readonly string[][];
  /** The number of SETs that the server has received up to and including these. */
  readonly position: number;
}

class BareServer {
  readonly values = new Map<string, string>();
  readonly #log: BareLog;
  readonly #followers: readonly Socket[];
  readonly #waiting: Request[] = [];
  /** How many SETs each server has synced, this one first. */
  readonly #synced: number[];
  #received = 0;
  #unlogged = '';
  #isLogging = false;

  constructor(file: string, addresses: readonly string[]) {
    this.#log = new BareLog(file);
    this.#synced = [0, ...addresses.map(() => 0)];
    this.#followers = addresses.map((address, at) => {
      const socket = connect({ ...hostAndPort(address), noDelay: true });
      return socket.on('data', () =>
        this.#onSynced(at + 1, Math.floor(socket.bytesRead / OK.length)),
      );
    });
  }

  write(socket: Socket, commands: readonly string[][], input: string): void {
    this.#received += commands.length;
    this.#waiting.push({ socket, commands, position: this.#received });
    this.#unlogged += input;
    if (!this.#isLogging) setImmediate(this.#replicate);
    this.#isLogging = true;
  }

  readonly #replicate = (): void => {
    this.#isLogging = this.#unlogged !== '';
    if (!this.#isLogging) return;
    const [bytes, count] = [Buffer.from(this.#unlogged, 'latin1'), this.#received];
    this.#unlogged = '';
    for (const follower of this.#followers) follower.write(bytes);
    this.#log.append(bytes, () => {
      this.#onSynced(0, count);
      setImmediate(this.#replicate);
    });
  };

  #onSynced(index: number, count: number): void {
    this.#synced[index] = count;
    const committed = this.#synced.toSorted((a, b) => b - a)[this.#synced.length >> 1]!;
    while (this.#waiting.length > 0 && this.#waiting[0]!.position <= committed) {
      const { socket, commands } = this.#waiting.shift()!;
      for (const args of commands) this.values.set(args[1]!, args[2]!);
      socket.write(OK.repeat(commands.length), 'latin1');
    }
  }
}

const [port = '', logFile = '', ...followers] = process.argv.slice(2);
const server = new BareServer(logFile, followers);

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
  const text = { info, get: server.values.get(key) ?? '' }[name];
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
      server.write(socket, commands, input.slice(0, end));
    } else {
      for (const args of commands) socket.write(replyTo(args), 'latin1');
    }
    input = input.slice(end);
  });
}).listen(Number(port), '127.0.0.1');

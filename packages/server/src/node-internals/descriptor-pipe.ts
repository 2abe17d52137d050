/**
 * Moves sockets between threads on versions of Node.js whose `postMessage` cannot. Two handles must
 * not share a descriptor, because each would close it, and Node.js has no `dup`. So the descriptor
 * is sent over a Unix socket, with the bindings that `child_process` uses for the same purpose.
 *
 * On an untested version, or without those bindings, the node runs without I/O threads.
 */
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { createServer, Socket, type SocketConstructorOpts } from 'node:net';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';

interface Handle {
  readonly fd: number;
}

interface IpcPipe {
  pendingHandle: Handle | undefined;
  open(fd: number): number;
  close(): void;
  writeLatin1String(request: object, text: string, sent: Handle): number;
}

interface Bindings {
  binding(name: 'pipe_wrap'): { Pipe: new (type: number) => IpcPipe; constants: { IPC: number } };
  binding(name: 'stream_wrap'): { WriteWrap: new () => { oncomplete(status: number): void } };
}

const RELEASE_RETRY_MS = 1_000;
/** Leaves room for two names within the 103 bytes of a Unix socket's path. */
const PARENT_BYTES_MAX = 80;

/** A native call with the wrong arguments aborts the process, so later versions must be checked. */
const NODE_MAJOR_MAX = 26;

export function canPipeSockets(): boolean {
  if (process.platform === 'win32' || !isMainThread) return false;
  if (Number.parseInt(process.versions.node, 10) > NODE_MAJOR_MAX) return false;
  try {
    const { Pipe } = bindings().binding('pipe_wrap');
    return (
      'writeLatin1String' in Pipe.prototype && 'WriteWrap' in bindings().binding('stream_wrap')
    );
  } catch {
    // The bindings are gone, or the permission model forbids them.
    return false;
  }
}

/** The main thread's end. It listens in a private directory until its thread has connected. */
export class DescriptorPipe {
  readonly path: string;
  readonly connected: Promise<void>;
  readonly #stopListening: () => void;
  #open: { readonly pipe: IpcPipe; readonly accepted: Socket } | undefined;

  constructor() {
    const directory = privateDirectory();
    this.path = join(directory, 's');
    const server = createServer({ pauseOnConnect: true }, (accepted) => {
      this.#stopListening();
      // Only a handle in IPC mode can send descriptors, and an accepted one never is.
      this.#open = { pipe: ipcPipe(), accepted };
      this.#open.pipe.open(handleOf(accepted).fd);
    }).listen({ path: this.path, exclusive: true });
    this.connected = once(server, 'connection').then(() => undefined);
    this.#stopListening = () => {
      server.close();
      rmSync(directory, { recursive: true, force: true });
    };
  }

  /** Closes `socket` once the kernel holds its copy, or sending has failed. */
  send(portId: number, id: number, socket: Socket, onFailed: () => void): void {
    const request = new (bindings().binding('stream_wrap').WriteWrap)();
    request.oncomplete = (status) => {
      socket.destroy();
      if (status !== 0) onFailed();
    };
    const line = `${portId} ${id}\n`;
    const status = this.#open?.pipe.writeLatin1String(request, line, handleOf(socket)) ?? -1;
    if (status !== 0) request.oncomplete(status);
  }

  close(): void {
    const open = this.#open;
    this.#open = undefined;
    if (open === undefined) {
      this.#stopListening();
    } else {
      open.pipe.close();
      releaseStale(open.accepted);
    }
  }
}

/** The I/O thread's end. A read never spans two writes that carry descriptors. */
export function receiveSockets(
  path: string,
  onSocket: (portId: number, id: number, socket: Socket | undefined) => void,
): void {
  const pipe = ipcPipe();
  const onLine = (line: Buffer): void => {
    const handle = pipe.pendingHandle;
    pipe.pendingHandle = undefined;
    const [portId = 0, id = 0] = line.toString().split(' ').map(Number);
    onSocket(portId, id, handle && socketOn(handle));
  };
  socketOn(pipe).connect(path).on('data', onLine);
}

/**
 * Destroys a socket whose descriptor is already closed. That closes the number again, and another
 * thread may have reused it. So this first claims the number: `open` returns the lowest free one.
 */
function releaseStale(socket: Socket): void {
  const { fd } = handleOf(socket);
  const claimed: number[] = [];
  try {
    while ((claimed.at(-1) ?? -1) < fd) claimed.push(openSync(devNull, 'r'));
  } catch {
    // No descriptor is free, so the number is in use.
  }
  for (const other of claimed) if (other !== fd) closeSync(other);
  if (claimed.includes(fd)) socket.destroy();
  else setTimeout(releaseStale, RELEASE_RETRY_MS, socket).unref();
}

function privateDirectory(): string {
  // A container with a read-only file system can still write to /dev/shm.
  for (const parent of [tmpdir(), '/tmp', '/dev/shm']) {
    if (Buffer.byteLength(parent) > PARENT_BYTES_MAX) continue;
    try {
      return mkdtempSync(join(parent, 'cashe-io-'));
    } catch {
      // Try the next one.
    }
  }
  throw new Error('set TMPDIR to a writable directory with a short path');
}

function bindings(): Bindings {
  return process as NodeJS.Process & Bindings;
}

function ipcPipe(): IpcPipe {
  const { Pipe, constants } = bindings().binding('pipe_wrap');
  return new Pipe(constants.IPC);
}

function handleOf(socket: Socket): Handle {
  return Reflect.get(socket, '_handle');
}

function socketOn(handle: object): Socket {
  return new Socket({ handle, manualStart: true } as SocketConstructorOpts);
}

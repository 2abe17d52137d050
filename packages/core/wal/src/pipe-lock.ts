/**
 * The data directory lock on Windows, where Node.js cannot listen on a socket file. The holder
 * listens on a named pipe whose name derives from the directory. Windows lets only one process
 * create a pipe of a given name, and removes it when that process ends.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { realpath } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { errorCode, StorageError, systemError } from './errors.js';

const WINDOWS_PIPES = '\\\\.\\pipe\\';
/**
 * How long to wait for the lock holder to send its pid. After that, the lock still counts as held.
 */
const REPLY_MS_MAX = 2000;
const UNKNOWN_PID = 0;

/**
 * Locks the directory, or throws a `locked` error if it is in use. Tests override `namespace`, the
 * prefix of the pipe name.
 */
export async function lockByPipe(
  path: string,
  namespace: string = WINDOWS_PIPES,
): Promise<{ release(): Promise<void> }> {
  const name = await pipeName(path, namespace);
  const server = createServer((socket) => {
    socket.on('error', () => undefined); // The asking process may be gone already.
    socket.end(String(process.pid), () => socket.destroy());
  });
  try {
    await once(server.listen(name), 'listening');
  } catch (error) {
    if (errorCode(error) !== 'EADDRINUSE') throw systemError('lock', path, error);
    const pid = (await queryHolder(name)) ?? UNKNOWN_PID;
    const holder = pid === UNKNOWN_PID ? 'another process' : `process ${pid}`;
    throw new StorageError('locked', `${path} is in use by ${holder}`, { file: path });
  }
  server.unref();
  return { release: () => new Promise((resolve) => server.close(() => resolve())) };
}

/** The lock holder's pid, 0 if the holder does not reply, or undefined if the lock is free. */
export async function pipeHolder(
  path: string,
  namespace: string = WINDOWS_PIPES,
): Promise<number | undefined> {
  return queryHolder(await pipeName(path, namespace));
}

/**
 * The pipe name for a directory. Symlinks are resolved and case is ignored, so that all paths to
 * one directory give the same name.
 */
async function pipeName(path: string, namespace: string): Promise<string> {
  try {
    const canonical = (await realpath(path)).toLowerCase();
    return `${namespace}cashe-lock-${createHash('sha256').update(canonical).digest('hex')}`;
  } catch (error) {
    throw systemError('lock', path, error);
  }
}

function queryHolder(name: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path: name, timeout: REPLY_MS_MAX });
    const settle = (pid: number | undefined): void => {
      socket.destroy();
      resolve(pid);
    };
    socket.once('data', (bytes) => settle(Number(bytes.toString()) || UNKNOWN_PID));
    socket.once('timeout', () => settle(UNKNOWN_PID)).once('end', () => settle(UNKNOWN_PID));
    socket.on('error', (error) => {
      const code = errorCode(error);
      settle(code === 'ENOENT' || code === 'ECONNREFUSED' ? undefined : UNKNOWN_PID);
    });
  });
}

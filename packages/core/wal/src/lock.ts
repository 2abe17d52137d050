/**
 * The data directory lock, which allows only one process per directory.
 *
 * The holder listens on a uniquely named Unix socket in the directory. The kernel closes the socket
 * when the process exits for any reason, so the lock is held exactly when a connection succeeds.
 * This needs no cleanup after kill -9. It also does not rely on pids, which are reused and are
 * meaningless across containers that share a volume.
 *
 * To acquire the lock, a process publishes its socket and then probes all other sockets. Of two
 * competing processes, the later prober sees the other's socket, so they cannot both succeed. Both
 * may back off, so each retries a few times after a random delay. A socket is published by renaming
 * it after `listen`. A published socket that refuses connections therefore belongs to a dead
 * process, and is deleted.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rename, rm, symlink } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { errorCode, StorageError, systemError } from './errors.js';
import { lockName, lockPid } from './lock-name.js';
import { lockByPipe, pipeHolder } from './pipe-lock.js';

/** Unix socket paths are limited to 104-108 bytes, including the terminating NUL. */
const SOCKET_PATH_BYTES_MAX = 103;
/** The longest socket name: `lock-`, the pid and 16 hex digits. */
const SOCKET_NAME_BYTES_MAX = 40;
const ATTEMPTS_MAX = 4;
const PAUSE_MS = 20;
/**
 * The timeout for connecting to a lock socket. After a timeout the lock counts as held, because its
 * holder may only be suspended.
 */
const CONNECT_MS_MAX = 2000;

interface DirectoryLock {
  release(): Promise<void>;
}

/** Locks the existing directory `path`. Throws `locked` with the holder's pid if it is in use. */
export async function lockDirectory(path: string): Promise<DirectoryLock> {
  if (process.platform === 'win32') return lockByPipe(path);
  for (let attempt = 1; ; attempt += 1) {
    const claim = await publish(resolve(path));
    const holder = await otherHolder(claim);
    if (holder === undefined) return { release: () => withdraw(claim) };
    await withdraw(claim);
    if (attempt === ATTEMPTS_MAX) {
      const message = `${path} is in use by process ${holder}`;
      throw new StorageError('locked', message, { file: path });
    }
    await pause(PAUSE_MS * attempt * (1 + Math.random()));
  }
}

/** Returns the pid of the lock holder, if any, without locking or modifying the directory. */
export async function lockHolder(path: string): Promise<number | undefined> {
  if (process.platform === 'win32') return pipeHolder(path);
  const absolute = resolve(path);
  const alias = await aliasOf(absolute);
  try {
    for (const name of await readdir(absolute)) {
      const pid = lockPid(name);
      if (pid !== undefined && (await isListening(join(alias.path, name)))) return pid;
    }
    return undefined;
  } catch (error) {
    throw systemError('lock', path, error);
  } finally {
    await alias.remove();
  }
}

interface Claim {
  readonly path: string;
  readonly name: string;
  readonly server: Server;
  /** A path to the directory that is short enough for socket calls. */
  readonly alias: Alias;
}

interface Alias {
  readonly path: string;
  /** Deletes the temporary symlink, if there is one. Idempotent. */
  remove(): Promise<void>;
}

async function publish(path: string): Promise<Claim> {
  const unique = randomBytes(8).toString('hex');
  const name = lockName(process.pid, unique);
  const alias = await aliasOf(path);
  const server = createServer((socket) => socket.destroy());
  try {
    await listen(server, join(alias.path, `.${unique}`));
    await rename(join(path, `.${unique}`), join(path, name));
  } catch (error) {
    server.close();
    await alias.remove();
    throw systemError('lock', path, error);
  }
  return { path, name, server, alias };
}

/** Returns the pid of another live lock holder, if any. Throws if that cannot be determined. */
async function otherHolder(claim: Claim): Promise<number | undefined> {
  const { path, name: own, alias } = claim;
  try {
    for (const name of await readdir(path)) {
      const pid = lockPid(name);
      if (pid === undefined || name === own) continue;
      if (await isListening(join(alias.path, name))) return pid;
      // Safe to delete: the socket's process has exited, and socket names are never reused.
      await rm(join(path, name), { force: true });
    }
    // The lock is acquired, so the temporary symlink to the directory is no longer needed. Remove
    // it now, because kill -9 would leave it behind.
    await alias.remove();
  } catch (error) {
    await withdraw(claim);
    throw systemError('lock', path, error);
  }
  return undefined;
}

async function withdraw(claim: Claim): Promise<void> {
  const { path, name, server, alias } = claim;
  await rm(join(path, name), { force: true });
  await new Promise<void>((done) => {
    server.close(() => done());
  });
  await alias.remove();
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise((done, reject) => {
    server.once('error', reject);
    server.listen(path, () => {
      server.off('error', reject);
      // The lock must not keep the process alive.
      server.unref();
      done();
    });
  });
}

function isListening(path: string): Promise<boolean> {
  return new Promise((done) => {
    const socket = connect(path);
    const settle = (listening: boolean): void => {
      clearTimeout(timer);
      socket.destroy();
      done(listening);
    };
    const timer = setTimeout(() => settle(true), CONNECT_MS_MAX);
    socket.once('connect', () => settle(true));
    socket.once('error', (error) => {
      const code = errorCode(error);
      settle(code !== 'ECONNREFUSED' && code !== 'ENOENT');
    });
  });
}

/** If `path` is too long for a socket address, creates a short symlink in the temp directory. */
async function aliasOf(path: string): Promise<Alias> {
  if (Buffer.byteLength(path) + SOCKET_NAME_BYTES_MAX <= SOCKET_PATH_BYTES_MAX) {
    return { path, remove: () => Promise.resolve() };
  }
  const directory = await mkdtemp(join(tmpdir(), 'cashe-'));
  const link = join(directory, 'd');
  await symlink(path, link);
  return {
    path: link,
    remove: async () => {
      await rm(link, { force: true });
      await rm(directory, { recursive: true, force: true });
    },
  };
}

import { execFile } from 'node:child_process';
import { performance } from 'node:perf_hooks';
import type { Logger } from '@cashe/host';
import type { ServeHost } from './serve.js';

/**
 * Ends `systemctl start` of a unit with `Type=notify`. Node.js cannot send the datagram itself. A
 * node that has inherited the socket from another program's unit must not speak for that program.
 */
export function notifyStarted(log: Logger): void {
  const { NOTIFY_SOCKET, SYSTEMD_EXEC_PID } = process.env;
  const isMain = SYSTEMD_EXEC_PID ? Number(SYSTEMD_EXEC_PID) === process.pid : process.ppid === 1;
  if (!NOTIFY_SOCKET || !isMain) return;
  execFile('systemd-notify', ['--ready'], (error) => {
    if (error) log.warn('cannot tell systemd that the node has started', { error });
  });
}

/** Implements ServeHost with the current process. */
export function processHost(): ServeHost {
  return {
    onSignal: (handle) => {
      process.on('SIGTERM', handle);
      process.on('SIGINT', handle);
    },
    onLauncherGone: (handle) => {
      if (process.channel) process.once('disconnect', handle);
    },
    onUncaught: (handle) => {
      process.on('uncaughtException', handle);
      process.on('unhandledRejection', handle);
      // If the launcher dies, writes to its pipes fail. An unhandled stream error would abort the
      // graceful shutdown, and there is nowhere left to report it.
      for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
    },
    nowMs: () => performance.now(),
    after: (ms, run) => {
      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    },
    exit: (code) => process.exit(code),
  };
}

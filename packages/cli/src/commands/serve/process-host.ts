import { execFile } from 'node:child_process';
import { constants } from 'node:os';
import { performance } from 'node:perf_hooks';
import type { Logger } from '@cashe/host';
import type { ServeHost } from './serve.js';

/**
 * The signals that end a process by default, besides SIGTERM and SIGINT. Those that report a fault,
 * such as SIGSEGV and SIGABRT, cannot wait for the event loop, and V8's profiler needs SIGPROF.
 */
const FATAL_SIGNALS = [
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGXCPU',
  'SIGPOLL',
  'SIGPWR',
  'SIGSTKFLT',
] as const;
/** Shells report a process that a signal has ended with this plus the signal's number. */
const SIGNAL_EXIT_BASE = 128;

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
    onFatalSignal: (handle) => {
      for (const signal of FATAL_SIGNALS.filter((name) => name in constants.signals)) {
        process.on(signal, () => {
          // Another listener, such as that of `--heapsnapshot-signal`, has a use for the signal.
          if (process.listenerCount(signal) > 1) return;
          handle(signal, SIGNAL_EXIT_BASE + constants.signals[signal]);
        });
      }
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

import { performance } from 'node:perf_hooks';
import type { ServeHost } from './serve.js';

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

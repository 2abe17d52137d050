/**
 * Runs one node as a process: startup, graceful shutdown on a signal or when the launcher exits,
 * and the exit code. Signals, timers and exit are injected through ServeHost.
 */

import type { Logger } from '@cashe/host';
import { describeFailure } from '@cashe/server/calls';
import {
  type ExitReason,
  effectiveSettings,
  type Loaded,
  type NodeOptions,
  type RunningNode,
} from '@cashe/server/config';

export type StartNode = (options: NodeOptions, logger: Logger) => Promise<RunningNode>;

export interface ServeLogger extends Logger {
  /** Logs at any log level. */
  always: Logger['info'];
}

export interface ServeHost {
  /** Registers a handler for SIGTERM and SIGINT. */
  onSignal(handle: (signal: string) => void): void;
  /** Registers a handler for the other signals that would end the process. */
  onFatalSignal(handle: (signal: string, exitCode: number) => void): void;
  /**
   * Calls `handle` when the IPC channel to the parent process, such as `cashe dev`, closes. Never
   * calls it if there is no such channel.
   */
  onLauncherGone(handle: () => void): void;
  /** Called for an uncaught exception or an unhandled rejection. */
  onUncaught(handle: (error: unknown) => void): void;
  nowMs(): number;
  /** Starts a timer and returns a function that cancels it. */
  after(ms: number, run: () => void): () => void;
  /** Writes what the log still holds, and exits. Nothing else runs meanwhile. */
  exit(code: number): void;
}

/** Signals within this time count as one, because npm and the terminal may both forward Ctrl-C. */
const secondSignalMs = 500;
/** The process exits anyway if shutdown exceeds the drain time by this much. */
const stopGraceMs = 5_000;
const secondSignalExitCode = 130;

type Ended = { readonly kind: 'ended'; readonly reason: ExitReason };
type StopRequest = { readonly kind: 'asked'; readonly by: string };
type Late = { readonly kind: 'late' };
type Started =
  | { readonly kind: 'started'; readonly node: RunningNode }
  | { readonly kind: 'notStarted'; readonly error: unknown };

/** Resolves to the exit code when the node has stopped. Every exit logs its reason first. */
export async function serve(
  loaded: Loaded,
  startNode: StartNode,
  logger: ServeLogger,
  host: ServeHost,
): Promise<number> {
  const crash = (error: unknown): number => {
    const { line, trace } = describeFailure(error);
    logger.error('stopping at once: an error was not caught', { error: line, trace });
    host.exit(1);
    return 1;
  };
  host.onUncaught(crash);
  host.onFatalSignal((signal, exitCode) => {
    logger.error('stopping at once: a signal was received', { signal });
    host.exit(exitCode);
  });
  return run(loaded, startNode, logger, host).catch(crash);
}

async function run(
  loaded: Loaded,
  startNode: StartNode,
  logger: ServeLogger,
  host: ServeHost,
): Promise<number> {
  const { options } = loaded;
  const stopRequest = stopRequested(host, logger);
  logger.info('effective settings', effectiveSettings(loaded));
  for (const warning of loaded.warnings) logger.warn(warning);
  const starting = startNode(options, logger).then(
    (node): Started => ({ kind: 'started', node }),
    (error: unknown): Started => ({ kind: 'notStarted', error }),
  );
  const start = await startOrStop(starting, stopRequest, options, logger, host);
  if (start.kind === 'late') return 0;
  if (start.kind === 'notStarted') {
    const { line, exitCode, trace } = describeFailure(start.error);
    logger.error('cannot start', { error: line, trace });
    return exitCode;
  }
  const { node } = start;
  const ended = node.closed.then((reason): Ended => ({ kind: 'ended', reason }));
  const first = await Promise.race([ended, stopRequest]);
  if (first.kind === 'ended') {
    if (first.reason.kind === 'removed') logger.always('stopping', { by: 'removal' });
    return endCode(first.reason);
  }
  logger.always('stopping', { by: first.by, drainMs: options.drainMs });
  return stopWithin(node, options, ended, logger, host);
}

/** Resolves on the first shutdown request. A second signal exits the process immediately. */
function stopRequested(host: ServeHost, logger: Logger): Promise<StopRequest> {
  return new Promise((resolve) => {
    let firstSignalMs: number | undefined;
    host.onSignal((signal) => {
      const now = host.nowMs();
      if (firstSignalMs !== undefined && now - firstSignalMs > secondSignalMs) {
        logger.warn('second signal: exiting at once', { signal });
        host.exit(secondSignalExitCode);
        return;
      }
      firstSignalMs ??= now;
      resolve({ kind: 'asked', by: signal });
    });
    host.onLauncherGone(() => resolve({ kind: 'asked', by: 'launcher gone' }));
  });
}

/** Startup can wait indefinitely for other members, so a shutdown request must interrupt it. */
async function startOrStop(
  starting: Promise<Started>,
  stopRequest: Promise<StopRequest>,
  options: NodeOptions,
  logger: ServeLogger,
  host: ServeHost,
): Promise<Started | Late> {
  const first = await Promise.race([starting, stopRequest]);
  if (first.kind !== 'asked') return first;
  logger.always('shutdown requested during startup', { by: first.by });
  return within(starting, options.drainMs, host);
}

function within<T>(work: Promise<T>, ms: number, host: ServeHost): Promise<T | Late> {
  return new Promise((resolve, reject) => {
    const cancel = host.after(ms, () => resolve({ kind: 'late' }));
    work.then(resolve, reject).finally(cancel);
  });
}

async function stopWithin(
  node: RunningNode,
  options: NodeOptions,
  ended: Promise<Ended>,
  logger: ServeLogger,
  host: ServeHost,
): Promise<number> {
  const stopping = node.stop().then(() => ended);
  // Leaving ends by itself when it makes no progress, and the time to drain starts after it.
  for (let wasLeaving = true; wasLeaving; ) {
    wasLeaving = node.isLeaving === true;
    const result = await within(stopping, options.drainMs + stopGraceMs, host);
    if (result.kind === 'ended') return endCode(result.reason);
  }
  logger.error('the stop took too long; exiting', { drainMs: options.drainMs });
  return 1;
}

/** Logs nothing, because the node has already logged its exit reason. */
function endCode(reason: ExitReason): number {
  switch (reason.kind) {
    case 'stopped':
    case 'removed':
      return 0;
    case 'failed':
      return 1;
  }
}

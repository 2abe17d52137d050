/** The log of a node that has a process of its own. */
import { createLogger, type LoggerOptions, type NodeLogger } from './log.js';
import { StandardError } from './standard-error.js';

/**
 * However the process exits, it first writes the lines that are still queued. It blocks meanwhile,
 * because a node must not go on serving after an uncaught error.
 */
export function createProcessLogger(options: LoggerOptions): NodeLogger {
  // Reading `process.stderr` makes a pipe non-blocking. On Windows, only that stream can write
  // Unicode to a console, and its pipes are synchronous.
  const { fd } = process.stderr;
  const onDropped = (count: number): void =>
    logger.error('log lines were dropped', { file: '-', count });
  const stream = process.platform === 'win32' ? undefined : new StandardError(fd, onDropped);
  const logger = createLogger({ ...options, ...(stream && { stream }) });
  process.once('exit', () => {
    stream?.flushSync();
    logger.flushFilesSync();
  });
  return logger;
}

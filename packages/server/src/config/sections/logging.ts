/** The `logging` section: log level, format, files and rotation. */
import { z } from 'zod';
import type { OptionSpecs } from '../option.js';
import type { LogLevel } from '../options.js';
import { bytes, bytesText, integer, oneOf, text } from '../values.js';

export interface LoggingValues {
  readonly 'logging.level': LogLevel;
  readonly 'logging.json': boolean;
  readonly 'logging.file': string;
  readonly 'logging.error_file': string;
  readonly 'logging.file_bytes_max': number;
  readonly 'logging.files_max': number;
}

/**
 * Parses the log format into true for JSON. Accepts booleans, as used by `logging.json`, and `json`
 * or `pretty`, as used by `--log-format` and `log.format`.
 */
const json = z
  .union([z.boolean(), z.enum(['true', 'false', 'json', 'pretty'])], {
    error: ({ input }) => `must be true or json, false or pretty, not ${JSON.stringify(input)}`,
  })
  .transform((value) => value === true || value === 'true' || value === 'json');

export const loggingOptions: OptionSpecs<LoggingValues> = {
  'logging.level': {
    schema: oneOf(['error', 'warn', 'info', 'debug']),
    flag: { name: '--log-level', argument: 'LEVEL' },
    aliases: [{ key: 'log.level' }],
    help: 'least severe level logged: error, warn, info or debug',
    fallback: 'info',
  },
  'logging.json': {
    schema: json,
    flag: { name: '--log-format', argument: 'FORMAT' },
    aliases: [{ key: 'log.format' }],
    help: 'true or json: one JSON object per line; false or pretty: human-readable text',
    defaultText: 'false on a terminal, else true',
    example: 'true',
  },
  'logging.file': {
    schema: text('a file'),
    flag: { name: '--log-file', argument: 'FILE' },
    help: 'log to this file instead of standard error; `<id>` stands for the node id',
    defaultText: 'standard error',
    example: './logs/raft0.log',
  },
  'logging.error_file': {
    schema: text('a file'),
    help: 'also write errors to this file',
    example: './logs/raft0.err',
  },
  'logging.file_bytes_max': {
    schema: bytes(64 * 1024),
    help: 'rotate a log file when it reaches this size',
    fallback: 64 * 1024 * 1024,
    format: bytesText,
  },
  'logging.files_max': {
    schema: integer(1, 100),
    help: 'files kept per log, including the current file; the oldest is deleted',
    fallback: 5,
  },
};

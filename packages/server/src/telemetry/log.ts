/**
 * Implements the Logger port with winston: one line per event, as JSON or readable text, written to
 * standard error or to rotating files.
 */
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Writable } from 'node:stream';
import { printable, redactSecrets } from '@cashe/codec';
import type { Logger } from '@cashe/host';
import { createLogger as createWinston, format, transports, type Logger as Winston } from 'winston';
import { ConfigError } from '../config/errors.js';
import type { LogFormat, LogLevel } from '../config/options.js';
import { FLUSH_MS_MAX, LOG_FILE_MODE, LogFile } from './log-file.js';

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** Included in every line. */
  readonly nodeId: string;
  /** If set, lines go to this file and only errors also go to `stream`. */
  readonly file?: string | undefined;
  /** If set, errors are also written to this file. */
  readonly errorFile?: string | undefined;
  /** If set, audit lines go to this file instead of the main log. */
  readonly auditFile?: string | undefined;
  readonly fileBytesMax?: number;
  /** Number of files kept per log, including the current one. */
  readonly filesMax?: number;
  /** Default: standard error. */
  readonly stream?: Writable;
  /** Whether `stream` leads to systemd's journal, which takes a line's priority from a prefix. */
  readonly isJournal?: boolean;
}

/** Writes one line of the audit log. */
export type AuditSink = (level: 'info' | 'warn', message: string, fields: Fields) => void;

export interface NodeLogger extends Logger {
  /** Writes to the audit file, or else to the main log, regardless of the log level. */
  readonly audit: AuditSink;
  /** Sets the minimum level that is logged. */
  setLogLevel(level: LogLevel): void;
  /** Writes an `info` line to the main log, whatever its level. */
  always: Logger['info'];
  /** Flushes the files, waiting at most a second. Nothing may be logged afterwards. */
  close(): Promise<void>;
  /** Writes the files' queued lines before it returns. It is for a process that is exiting. */
  flushFilesSync(): void;
}

/**
 * Returns a setter for the log level; undefined for a logger supplied by an embedding application.
 */
export function levelSetter(log: Logger): NodeLogger['setLogLevel'] | undefined {
  return isNodeLogger(log) ? (level) => log.setLogLevel(level) : undefined;
}

/** Returns the audit sink. An application-supplied logger gets audit lines as ordinary lines. */
export function auditSinkOf(log: Logger): AuditSink {
  if (isNodeLogger(log)) return log.audit;
  return (level, message, fields) => log[level](message, fields);
}

function isNodeLogger(log: Logger): log is NodeLogger {
  return 'setLogLevel' in log;
}

type Fields = Readonly<Record<string, unknown>>;

/** In place of a file's path, this means standard error. */
const STREAM = '-';
const syslogPriorities: Readonly<Record<string, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/** Throws ConfigError if a log file cannot be written. */
export function createLogger(options: LoggerOptions): NodeLogger {
  const stream = streamTransport(options);
  // With a log file, errors also go to standard error, where a service manager shows them.
  if ((options.file ?? STREAM) !== STREAM) stream.level = 'error';
  const winston = winstonOf(options, options.level);
  winston.add(stream);
  // A separate logger, so that the main log level does not filter audit lines.
  const audit = winstonOf(options, 'info');
  const lastResort = streamTransport(options);
  if ((options.auditFile ?? options.file ?? STREAM) === STREAM) audit.add(lastResort);
  const unfiltered = winstonOf(options, 'info');
  if ((options.file ?? STREAM) === STREAM) unfiltered.add(streamTransport(options));
  const logger = {
    error: lineTo(winston, 'error'),
    warn: lineTo(winston, 'warn'),
    info: lineTo(winston, 'info'),
    debug: lineTo(winston, 'debug'),
  };
  const files: LogFile[] = [];
  let lostMain = false;
  for (const { path, level, option } of filesOf(options)) {
    requireWritable(path, option);
    const file = openFile(path, options, logger);
    files.push(file);
    const isAudits = path === (options.auditFile ?? options.file);
    const audited = new transports.Stream({ stream: file });
    if (isAudits) audit.add(audited);
    const transport = new transports.Stream({
      stream: file,
      ...(level !== undefined && { level }),
    });
    if (option !== 'access.audit_file') winston.add(transport);
    if (option === 'logging.file') unfiltered.add(new transports.Stream({ stream: file }));
    // A full disk must not stop the node or its logging: fall back to standard error.
    file.once('error', (cause: Error) => {
      if (option !== 'access.audit_file') winston.remove(transport);
      if (isAudits) audit.remove(audited).add(lastResort);
      if (option === 'logging.file') unfiltered.clear().add(streamTransport(options));
      lostMain ||= path === options.file;
      if (lostMain) stream.level = winston.level;
      logger.error('a log file cannot be written any more', { file: path, error: cause });
    });
  }
  return {
    ...logger,
    audit: (level, message, fields) => void audit.log({ level, message, fields }),
    always: lineTo(unfiltered, 'info'),
    setLogLevel: (level) => {
      if (lostMain) stream.level = level;
      winston.level = level;
    },
    close: () => flushed(files),
    flushFilesSync: () => {
      for (const file of files) file.flushSync();
    },
  };
}

function streamTransport({ stream = process.stderr, isJournal }: LoggerOptions) {
  if (!isJournal) return new transports.Stream({ stream });
  const prefixed = format.printf(
    (line) => `<${syslogPriorities[line.level]}>${line[Symbol.for('message')]}`,
  );
  return new transports.Stream({ stream, format: prefixed });
}

function winstonOf({ format: form, nodeId: node }: LoggerOptions, level: LogLevel): Winston {
  const line = form === 'json' ? jsonLine : prettyLine;
  return createWinston({
    level,
    format: format.printf(({ level, message, fields }) =>
      line({
        time: new Date().toISOString(),
        level,
        node,
        message: String(message),
        fields: fields as Fields | undefined,
      }),
    ),
    exitOnError: false,
  });
}

/** Nests the fields, so that none can overwrite winston's `level` or `message`. */
function lineTo(winston: Winston, level: LogLevel) {
  return (message: string, fields?: Fields): void => {
    winston.log({ level, message, fields });
  };
}

interface NamedFile {
  readonly path: string;
  readonly option: string;
  readonly level?: LogLevel;
}

function filesOf({ file, errorFile, auditFile }: LoggerOptions): readonly NamedFile[] {
  const named: NamedFile[] = [];
  if (file !== undefined) named.push({ path: file, option: 'logging.file' });
  if (errorFile !== undefined) {
    named.push({ path: errorFile, option: 'logging.error_file', level: 'error' });
  }
  if (auditFile !== undefined) named.push({ path: auditFile, option: 'access.audit_file' });
  return named.filter(({ path }) => path !== STREAM);
}

function openFile(path: string, options: LoggerOptions, logger: Logger): LogFile {
  return new LogFile({
    path,
    bytesMax: options.fileBytesMax ?? Number.MAX_SAFE_INTEGER,
    filesMax: options.filesMax ?? 1,
    onDropped: (count) => logger.error('log lines were dropped', { file: path, count }),
  });
}

/** Fails at startup if the log file is not writable; the file itself is opened lazily. */
function requireWritable(file: string, option: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    closeSync(openSync(file, 'a', LOG_FILE_MODE));
  } catch (error) {
    const reason = (error as NodeJS.ErrnoException).code ?? String(error);
    const what = `${file} cannot be written (${reason})`;
    throw new ConfigError({ key: option }, what, { cause: error });
  }
}

/** Flushes with a timeout, so that a hung disk cannot block shutdown. */
function flushed(files: readonly LogFile[]): Promise<void> {
  const finished = files
    .filter((file) => !file.destroyed)
    .map((file) => new Promise<void>((resolve) => file.end(resolve)));
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, FLUSH_MS_MAX);
    Promise.all(finished).then(() => {
      clearTimeout(timer);
      resolve();
    }, resolve);
  });
}

interface Line {
  readonly time: string;
  readonly level: string;
  readonly node: string;
  readonly message: string;
  readonly fields: Fields | undefined;
}

function jsonLine({ fields, ...line }: Line): string {
  return printable(JSON.stringify({ ...line, ...withoutNames(fields, line) }, replacer));
}

/** Appends `_` to a field whose name would overwrite a standard one, such as `time` or `level`. */
function withoutNames(fields: Fields | undefined, line: Omit<Line, 'fields'>): Fields {
  return Object.fromEntries(
    Object.entries(fields ?? {}).map(([key, value]) => [key in line ? `${key}_` : key, value]),
  );
}

function prettyLine({ time, level, node, message, fields }: Line): string {
  const pairs = Object.entries(fields ?? {})
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => ` ${key}=${prettyValue(value)}`);
  const text = escapeControls(redactSecrets(message));
  return `${time} ${level.padEnd(5)} ${node} ${text}${pairs.join('')}`;
}

function prettyValue(value: unknown): string {
  const plain = replacer('', value);
  const text = typeof plain === 'string' ? plain : JSON.stringify(plain, replacer);
  return /^[\w.:@/+,=[\]*<>-]+$/.test(text) ? text : escapeControls(JSON.stringify(text));
}

/** Messages may contain remote input, which must not forge a line or control the terminal. */
function escapeControls(text: string): string {
  const escaped = text.replace(/\p{Cc}/gu, (control) => {
    return `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
  return printable(escaped);
}

function replacer(_key: string, value: unknown): unknown {
  if (typeof value === 'string') return redactSecrets(value);
  if (typeof value === 'bigint') return value.toString();
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  return isError(value) ? redactSecrets(errorText(value)) : value;
}

/** Avoids instanceof: errors from Node's core may belong to another realm. */
function isError(value: unknown): value is Error & { readonly code?: unknown } {
  return typeof value === 'object' && value !== null && 'message' in value && 'stack' in value;
}

function errorText(error: Error & { readonly code?: unknown }): string {
  const { code, message } = error;
  return typeof code === 'string' && !message.includes(code) ? `${code}: ${message}` : message;
}

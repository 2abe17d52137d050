import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { LogFormat, LogLevel } from '../../src/config/options.js';
import { createLogger, type LoggerOptions, type NodeLogger } from '../../src/telemetry/log.js';

function logged(format: LogFormat, level: LogLevel, use: (logger: NodeLogger) => void): string[] {
  const lines: string[] = [];
  const stream = new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      lines.push(chunk.toString());
      done();
    },
  });
  use(createLogger({ format, level, nodeId: 'raft0', stream }));
  return lines;
}

/** From Node.js 26 on, a read without a size returns only one chunk. */
const textOf = (stream: PassThrough): string => String(stream.read(stream.readableLength));

describe('a line of the log', () => {
  it('is one JSON object with the time, the node and the fields', () => {
    const [line] = logged('json', 'info', (log) => log.info('peer lost', { peer: 'b', term: 3 }));
    expect(line?.endsWith('\n')).toBe(true);
    expect(JSON.parse(line ?? '')).toEqual({
      time: expect.stringMatching(/^\d{4}-\d\d-\d\dT.*Z$/),
      level: 'info',
      node: 'raft0',
      message: 'peer lost',
      peer: 'b',
      term: 3,
    });
  });

  it("starts with its priority in systemd's journal", () => {
    const stream = new PassThrough();
    const log = createLogger({
      format: 'json',
      level: 'info',
      nodeId: 'a',
      stream,
      isJournal: true,
    });
    for (const level of ['error', 'warn', 'info'] as const) log[level]('text\n<0>');
    log.audit('warn', 'denied', {});
    expect(textOf(stream).match(/^.{4}/gm)).toEqual(['<3>{', '<4>{', '<6>{', '<4>{']);
  });

  it('is readable text when pretty', () => {
    const fields = { peer: 'b c', term: 3, none: undefined, map: new Map([['a', 1]]) };
    const [line] = logged('pretty', 'info', (log) => log.warn('peer lost', fields));
    expect(line).toMatch(/^\S+Z warn {2}raft0 peer lost peer="b c" term=3 map="\{\\"a\\":1\}"\n$/);
  });

  it('cannot be forged or corrupted by a field or a message', () => {
    const fields = { level: 'x', message: 'y', time: 0, text: 'a\nb\u001b[2J\u009b' };
    const [json] = logged('json', 'info', (log) => log.info('m\nn', fields));
    expect(JSON.parse(json ?? '')).toMatchObject({ level: 'info', message: 'm\nn', level_: 'x' });
    const [pretty] = logged('pretty', 'info', (log) => log.info('m\nn\u001b', fields));
    expect(pretty).toContain('m\\x0an\\x1b');
    expect(pretty?.trimEnd()).not.toMatch(/\p{Cc}/u);
  });

  it('shows errors by code and message, big integers and bytes', () => {
    const error = Object.assign(new Error('gone'), { code: 'ECONNRESET' });
    const fields = { error, big: 2n ** 60n, bytes: Uint8Array.of(1, 255) };
    const [json] = logged('json', 'info', (log) => log.error('x', fields));
    expect(JSON.parse(json ?? '')).toMatchObject({
      error: 'ECONNRESET: gone',
      big: '1152921504606846976',
      bytes: '01ff',
    });
    const [pretty] = logged('pretty', 'info', (log) => log.error('x', fields));
    expect(pretty).toContain('error="ECONNRESET: gone" big=1152921504606846976 bytes=01ff');
  });
});

describe('the level', () => {
  it.each([
    ['error', ['error']],
    ['warn', ['error', 'warn']],
    ['info', ['error', 'warn', 'info']],
    ['debug', ['error', 'warn', 'info', 'debug']],
  ] as const)('%s logs %j', (level, expected) => {
    const lines = logged('json', level, (log) => {
      log.error('e');
      log.warn('w');
      log.info('i');
      log.debug('d');
    });
    expect(lines.map((line) => JSON.parse(line).level)).toEqual(expected);
  });
});

describe('a level that is changed', () => {
  it('applies to later lines', () => {
    const lines = logged('json', 'warn', (log) => {
      log.info('not yet');
      log.setLogLevel('debug');
      log.debug('now');
      log.setLogLevel('error');
      log.warn('no more');
      log.always('stopping');
    });
    expect(lines.map((line) => JSON.parse(line).message)).toEqual(['now', 'stopping']);
  });
});

describe('a log file', () => {
  let directory = '';
  let errors: string[] = [];
  const file = (name: string): string => join(directory, 'logs', name);
  const messages = (name: string): string[] =>
    readFileSync(file(name), 'utf8')
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line).message);

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'cashe-log-'));
    errors = [];
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function open(options: Partial<LoggerOptions>): NodeLogger {
    const stream = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        errors.push(JSON.parse(chunk.toString()).message);
        done();
      },
    });
    return createLogger({ level: 'info', format: 'json', nodeId: 'n', stream, ...options });
  }

  it('has every line when it is closed, and standard error has the errors', async () => {
    const log = open({ file: file('a.log'), errorFile: file('a.err') });
    log.info('one');
    log.error('two');
    log.debug('three');
    log.setLogLevel('debug');
    log.debug('four');
    await log.close();
    expect(messages('a.log')).toEqual(['one', 'two', 'four']);
    expect(messages('a.err')).toEqual(['two']);
    expect(errors).toEqual(['two']);
  });

  it('gets audit lines at any level if there is no audit file', async () => {
    const log = open({ file: file('a.log'), level: 'error' });
    log.info('quiet');
    log.audit('info', 'audited', { audit: true });
    await log.close();
    expect(messages('a.log')).toEqual(['audited']);
    const apart = open({ file: file('a.log'), auditFile: file('a.audit') });
    apart.info('loud');
    apart.audit('warn', 'denied', { audit: true });
    await apart.close();
    expect(messages('a.log')).toEqual(['audited', 'loud']);
    expect(messages('a.audit')).toEqual(['denied']);
    expect(errors).toEqual([]);
  });

  it('for the audit log falls back to standard error if it fails later', async () => {
    const log = open({ auditFile: file('a.audit'), fileBytesMax: 1024, filesMax: 2 });
    log.audit('info', 'one', {});
    await untilTrue(() => messages('a.audit').length === 1);
    mkdirSync(file('a.audit.1'));
    log.audit('info', 'x'.repeat(1024), {});
    await untilTrue(() => errors.length > 0);
    log.audit('info', 'still', {});
    expect(errors).toEqual(['a log file cannot be written any more', 'still']);
    await log.close();
  });

  it('is appended to after a restart', async () => {
    for (const message of ['before', 'after']) {
      const log = open({ file: file('a.log') });
      log.info(message);
      await log.close();
    }
    expect(messages('a.log')).toEqual(['before', 'after']);
  });

  it('rotates when full and deletes the oldest file, without losing lines', async () => {
    const fileBytesMax = 64 * 1024;
    const log = open({ file: file('a.log'), fileBytesMax, filesMax: 3 });
    const written = 2_500;
    for (let line = 0; line < written; line += 1) {
      log.info(`line ${line} ${'x'.repeat(100)}`);
      // Yield occasionally, so that rotation happens while lines arrive in bursts.
      if (line % 5 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await log.close();
    const names = ['a.log', 'a.log.1', 'a.log.2'];
    expect(readdirSync(join(directory, 'logs')).sort()).toEqual(names);
    for (const name of names) expect(statSync(file(name)).size).toBeLessThanOrEqual(fileBytesMax);
    const kept = names.toReversed().flatMap((name) => messages(name));
    const lines = kept.map((message) => Number(message.split(' ')[1]));
    expect(lines.length).toBeGreaterThan((2 * fileBytesMax) / 250);
    expect(lines).toEqual(lines.map((_, index) => written - lines.length + index));
  });

  it('may be the only one kept, and may be smaller than a line', async () => {
    const log = open({ file: file('a.log'), fileBytesMax: 10, filesMax: 1 });
    for (const message of ['one', 'two', 'three']) log.info(message);
    await log.close();
    expect(messages('a.log')).toEqual(['three']);
    expect(readdirSync(join(directory, 'logs'))).toEqual(['a.log']);
  });

  it('reports how many lines were dropped', async () => {
    const log = open({ file: file('a.log') });
    const large = 'x'.repeat(1024 * 1024);
    for (let line = 0; line < 6; line += 1) log.info(large);
    await untilTrue(() => errors.length > 0);
    // The queue has space again.
    log.info(large);
    log.info(large);
    await log.close();
    expect(errors).toEqual(['log lines were dropped']);
    const short = messages('a.log').map((message) => message.slice(0, 22));
    const [x, dropped] = [large.slice(0, 22), 'log lines were dropped'];
    expect(short).toEqual([x, x, x, dropped, x, x]);
  });

  it('falls back to standard error if it fails later', async () => {
    const log = open({ file: file('a.log'), fileBytesMax: 64 * 1024, filesMax: 2 });
    log.info('one');
    await untilTrue(() => messages('a.log').length === 1);
    // The next rotation cannot remove a directory, so it fails.
    mkdirSync(file('a.log.1'));
    log.info('x'.repeat(64 * 1024));
    await untilTrue(() => errors.length > 0);
    expect(errors).toEqual(['a log file cannot be written any more']);
    log.info('still');
    expect(errors.at(-1)).toBe('still');
    log.setLogLevel('debug');
    log.debug('two');
    expect(errors.at(-1)).toBe('two');
    await log.close();
  });

  it('is readable only by its owner from the moment it is created', async () => {
    const mode = (): number => statSync(file('a.log')).mode & 0o777;
    const log = open({ file: file('a.log') });
    expect(mode()).toBe(0o600);
    await log.close();
    expect(mode()).toBe(0o600);
  });

  it('that cannot be written is rejected, naming its option', () => {
    expect(() => open({ file: directory })).toThrow(
      `logging.file: ${directory} cannot be written (EISDIR)`,
    );
    expect(() => open({ errorFile: directory })).toThrow('logging.error_file: ');
  });
});

async function untilTrue(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

it.each(['file', 'errorFile', 'auditFile'])('takes the %s - for standard error', async (option) => {
  const stream = new PassThrough();
  const log = createLogger({ format: 'json', level: 'info', nodeId: 'a', stream, [option]: '-' });
  log.info('one');
  log.error('two');
  log.audit('warn', 'three', {});
  await log.close();
  expect(textOf(stream).match(/one|two|three/g)).toEqual(['one', 'two', 'three']);
  expect(readdirSync('.')).not.toContain('-');
});

import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { QUEUE_BYTES_MAX } from '../../src/telemetry/log-file.js';
import { StandardError } from '../../src/telemetry/standard-error.js';
import { until } from '../support/until.js';

it('keeps the newest whole lines for a stalled reader, and counts the others', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-stderr-'));
  const path = join(directory, 'pipe');
  execFileSync('mkfifo', [path]);
  const readEnd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const writeEnd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
  rmSync(directory, { recursive: true });
  let dropped = 0;
  const stream = new StandardError(writeEnd, (count) => {
    dropped += count;
  });
  const lines = Array.from({ length: 1_000 }, (_, at) => `${at}`.padEnd(10_000, '.'));
  for (const line of lines) stream.write(`${line}\n`);
  let text = '';
  const reader = new Socket({ fd: readEnd, writable: false }).on('data', (chunk) => {
    text += chunk;
  });
  await until(() => dropped > 0 && text.endsWith(`${lines.at(-1)}\n`));
  reader.destroy();
  closeSync(writeEnd);
  const received = text.trimEnd().split('\n');
  expect(text.length).toBeLessThan(QUEUE_BYTES_MAX + 2 ** 20);
  expect(received.length + dropped).toBe(lines.length);
  expect(received.every((line) => line === lines[Number.parseInt(line, 10)])).toBe(true);
});

// No log line is lost between the end of one write and the start of the next.
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { waitUntil } from '@cashe/bench';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { LogFile } from '../../src/telemetry/log-file.js';

const mebibyte = 1024 * 1024;
let directory = '';

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-log-file-'));
});

afterEach(() => {
  rmSync(directory, { recursive: true });
});

describe('a line that arrives just as the queue empties', () => {
  it.each([0, 1, 2, 3, 4, 5, 6])('%d microtasks after the last write is written', async (delay) => {
    const path = join(directory, 'a.log');
    const late = async (): Promise<void> => {
      for (let task = 0; task < delay; task += 1) await undefined;
      file.write('late\n');
    };
    // onDropped runs right after a write if lines overflowed the 4 MiB queue before it.
    const onDropped = (): void => void late();
    const file = new LogFile({ path, bytesMax: 100 * mebibyte, filesMax: 2, onDropped });
    for (let line = 0; line < 5; line += 1) file.write(Buffer.alloc(mebibyte, 'x\n'));
    await expect(lastLine(path, 'late')).resolves.toBe('late');
    await finished(file.end());
  });
});

describe('a file that is closed', () => {
  it('has every line, including the last ones', async () => {
    const path = join(directory, 'a.log');
    // The first write opens the file and the second rotates it.
    const file = new LogFile({ path, bytesMax: 7, filesMax: 2, onDropped: () => undefined });
    file.write('first\n');
    file.write('last\n');
    await finished(file.end());
    expect(readFileSync(`${path}.1`, 'utf8')).toBe('first\n');
    expect(readFileSync(path, 'utf8')).toBe('last\n');
  });
});

describe('read access to the file', () => {
  const modes = (path: string): number[] => {
    return [`${path}.1`, path].map((name) => statSync(name).mode & 0o777);
  };

  async function writeTwoFiles(path: string): Promise<void> {
    const file = new LogFile({ path, bytesMax: 7, filesMax: 2, onDropped: () => undefined });
    file.write('first\n');
    file.write('last\n');
    await finished(file.end());
  }

  it('is limited to the owner', async () => {
    const path = join(directory, 'a.log');
    await writeTwoFiles(path);
    expect(modes(path)).toEqual([0o600, 0o600]);
  });

  it('includes a group that the operator granted, but never others', async () => {
    const path = join(directory, 'a.log');
    writeFileSync(path, '');
    chmodSync(path, 0o644);
    await writeTwoFiles(path);
    expect(modes(path)).toEqual([0o640, 0o640]);
  });
});

/** Waits until the line appears in the file. */
async function lastLine(path: string, line: string): Promise<string> {
  return waitUntil(`the line ${line}`, 100_000, async () => {
    const text = readFileSync(path, 'utf8').trimEnd();
    const found = text.slice(text.lastIndexOf('\n') + 1);
    return found === line ? found : undefined;
  });
}

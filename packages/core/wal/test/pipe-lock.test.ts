// Outside Windows, Unix sockets stand in for named pipes: only one server can listen on a name.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { lockByPipe, pipeHolder } from '../src/pipe-lock.js';

const namespace = process.platform === 'win32' ? undefined : '/tmp/';

describe('the named pipe lock', () => {
  let root = '';
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'cashe-pipe-'));
    for (const name of ['a', 'b']) mkdirSync(join(root, name));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it('excludes a second holder under any path to the directory, until it is released', async () => {
    const [path, link] = [join(root, 'a'), join(root, 'link')];
    symlinkSync(path, link, 'junction');
    expect(await pipeHolder(path, namespace)).toBeUndefined();
    const lock = await lockByPipe(path, namespace);
    expect(await pipeHolder(link, namespace)).toBe(process.pid);
    await expect(lockByPipe(link, namespace)).rejects.toThrow(`in use by process ${process.pid}`);
    await lock.release();
    expect(await pipeHolder(path, namespace)).toBeUndefined();
    await (await lockByPipe(link, namespace)).release();
  });

  it('does not lock other directories', async () => {
    const lock = await lockByPipe(join(root, 'a'), namespace);
    expect(await pipeHolder(join(root, 'b'), namespace)).toBeUndefined();
    await lock.release();
  });
});

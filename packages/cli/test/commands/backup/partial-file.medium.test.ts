import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PartialFile } from '@cashe/server/files';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { unsyncedAfter } from '../../../../core/wal/test/support/sync-record.cjs';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-partial-'));
  file = join(directory, 'cache.backup');
});
afterEach(() => rmSync(directory, { recursive: true }));

it('commits only the later of two overlapping writers, with only its own bytes', async () => {
  const earlier = await PartialFile.create(file);
  const later = await PartialFile.create(file);
  await later.append(Buffer.from('later'));
  await earlier.append(Buffer.from('earlier'));
  await expect(earlier.commit()).rejects.toThrow('another process has replaced');
  await earlier.abandon();
  await later.commit();
  expect(readFileSync(file, 'utf8')).toBe('later');
}, 60_000);

it('syncs the content and the name before it reports a commit', async () => {
  const unsynced = await unsyncedAfter(directory, async () => {
    const partial = await PartialFile.create(file);
    await partial.append(Buffer.from('backup'));
    await partial.commit();
  });
  expect(unsynced).toEqual([]);
});

it('writes the target of a chain of links, whether or not it exists', async () => {
  const [outer, inner] = [join(directory, 'outer'), join(directory, 'inner')];
  symlinkSync(inner, outer);
  symlinkSync('cache.backup', inner);
  for (const text of ['created', 'replaced']) {
    const partial = await PartialFile.create(outer);
    await partial.append(Buffer.from(text));
    await partial.commit();
    expect(readFileSync(file, 'utf8')).toBe(text);
  }
}, 60_000);

it('rejects a loop of links', async () => {
  symlinkSync(file, file);
  await expect(PartialFile.create(file)).rejects.toMatchObject({ code: 'ELOOP' });
});

it('does not replace a link like /dev/stdout whose stream goes to a file', async () => {
  const [stream, link] = [openSync(file, 'w'), join(directory, 'stdout')];
  symlinkSync(`/dev/fd/${stream}`, link);
  const created = PartialFile.create(link).finally(() => closeSync(stream));
  await expect(created).rejects.toThrow('is a stream of this process');
});

it.each(['SIGINT', 'SIGTERM'] as const)(
  'leaves no file if %s ends a backup',
  async (signal) => {
    const silent = createServer((socket) => socket.on('error', () => undefined).resume());
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `--endpoint=127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const command = join(__dirname, '../../../bin/cashe.mjs');
    const child = spawn(process.execPath, [command, 'backup', file, endpoint], { stdio: 'ignore' });
    const exit = once(child, 'exit');
    await Promise.race([once(silent, 'connection'), exit]);
    const during = readdirSync(directory);
    child.kill(signal);
    const [, endedBy] = await exit;
    silent.close();
    expect([during, endedBy, readdirSync(directory)]).toEqual([
      ['cache.backup.partial'],
      signal,
      [],
    ]);
  },
  120_000,
);

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PartialFile } from '@cashe/server/files';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { unsyncedAfter } from '../../../../core/wal/test/support/sync-record.cjs';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-partial-'));
  file = join(directory, 'cache.backup');
});
afterEach(() => rmSync(directory, { recursive: true }));

it('holds the bytes of the last commit, whatever other writers of the file do', async () => {
  const step = fc.tuple(fc.nat(2), fc.constantFrom('append', 'commit', 'abandon'));
  writeFileSync(`${file}.partial`, 'of the user');
  const property = fc.asyncProperty(fc.array(step), async (steps) => {
    const writers = new Map<number, { partial: PartialFile; text: string }>();
    let expected = 'old';
    writeFileSync(file, expected, { mode: 0o600 });
    for (const [id, action] of steps) {
      const writer = writers.get(id) ?? { partial: await PartialFile.create(file), text: '' };
      writers.set(id, writer);
      await writer.partial.append(Buffer.from(`${id}`));
      writer.text += id;
      if (action !== 'append') {
        await writer.partial[action]();
        writers.delete(id);
      }
      if (action === 'commit') expected = writer.text;
      expect(readFileSync(file, 'utf8')).toBe(expected);
      const names = readdirSync(directory).filter((name) => name !== 'cache.backup.partial');
      const modes = names.map((name) => statSync(join(directory, name)).mode & 0o777);
      expect(modes).toEqual(Array(1 + writers.size).fill(0o600));
    }
    for (const { partial } of writers.values()) await partial.abandon();
  });
  await fc.assert(property, { numRuns: 15 });
  expect(readFileSync(`${file}.partial`, 'utf8')).toBe('of the user');
}, 60_000);

it("deletes another machine's partial file only after a day without a change", async () => {
  const [silent, busy] = [1, 2].map((pid) => `cache.backup.00000000-${pid}-00000000.partial`);
  for (const name of [silent, busy]) writeFileSync(join(directory, name), '');
  utimesSync(join(directory, silent), 0, 0);
  await (await PartialFile.create(file)).abandon();
  expect(readdirSync(directory)).toEqual([busy]);
});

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

it.each(['SIGINT', 'SIGTERM', 'SIGKILL'] as const)(
  'leaves no file for good if %s ends a backup',
  async (signal) => {
    const silent = createServer((socket) => socket.on('error', () => undefined).resume());
    await once(silent.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `--endpoint=127.0.0.1:${(silent.address() as AddressInfo).port}`;
    const command = join(__dirname, '../../../bin/cashe.mjs');
    const child = spawn(process.execPath, [command, 'backup', file, endpoint], { stdio: 'ignore' });
    const exit = once(child, 'exit');
    await Promise.race([once(silent, 'connection'), exit]);
    await (await PartialFile.create(file)).abandon();
    const during = readdirSync(directory);
    child.kill(signal);
    const [, endedBy] = await exit;
    silent.close();
    if (signal === 'SIGKILL') await (await PartialFile.create(file)).abandon();
    expect([during, endedBy, readdirSync(directory)]).toEqual([
      [expect.stringMatching(/^cache\.backup\..+\.partial$/)],
      signal,
      [],
    ]);
  },
  120_000,
);

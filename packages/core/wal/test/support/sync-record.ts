/** Observes the syncs of this process, to find what a power failure would take from real files. */
import fs from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { jest } from '@jest/globals';

/** A file's content, or a directory's names with their inodes. */
function stateOf(path: string): string {
  if (!fs.statSync(path).isDirectory()) return fs.readFileSync(path, 'latin1');
  return fs
    .readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.isFile() || entry.isDirectory())
    .map(({ name }) => `${name}:${fs.statSync(join(path, name)).ino}`)
    .join();
}

function treeOf(path: string): string[] {
  const entries = fs.readdirSync(path, { withFileTypes: true });
  const below = entries.flatMap((entry) => {
    const child = join(path, entry.name);
    return entry.isDirectory() ? treeOf(child) : entry.isFile() ? [child] : [];
  });
  return [path, ...below];
}

/**
 * Runs `action`, and lists the files and directories in `root` that it has changed without syncing
 * them afterwards. With `isInherited`, what was there before counts as unsynced too.
 */
export async function unsyncedAfter(
  root: string,
  action: () => unknown,
  isInherited = false,
): Promise<string[]> {
  const synced = new Map<number, string>();
  const record = (path: string): void => void synced.set(fs.statSync(path).ino, stateOf(path));
  if (!isInherited) treeOf(root).forEach(record);
  const onSync = (descriptor: number): void => {
    const { dev, ino } = fs.fstatSync(descriptor);
    const path = treeOf(root).find((one) => fs.statSync(one).ino === ino);
    if (path !== undefined && fs.statSync(path).dev === dev) record(path);
  };
  const handle = await open(root);
  await handle.close();
  const handles: FileHandle = Object.getPrototypeOf(handle);
  const spies = [
    jest.spyOn(fs, 'fsyncSync').mockImplementation(onSync),
    jest.spyOn(handles, 'sync').mockImplementation(async function (this: FileHandle) {
      onSync(this.fd);
    }),
  ];
  try {
    await action();
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return treeOf(root)
    .filter((path) => synced.get(fs.statSync(path).ino) !== stateOf(path))
    .map((path) => relative(root, path) || '.');
}

/** Unpacks the data that earlier releases wrote. */
import { mkdir, open, readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createBrotliDecompress } from 'node:zlib';

export const fixtures = join(__dirname, '../../../../test/fixtures');

const ZEROS = Buffer.alloc(256 * 1024);

/** Writes a sparse file, because most of a WAL segment's 64 MiB are zeros. */
async function decompress(from: string, to: string): Promise<void> {
  await using file = await open(to, 'w');
  const chunks = createBrotliDecompress({ chunkSize: ZEROS.length }).end(await readFile(from));
  let size = 0;
  for await (const chunk of chunks) {
    if (!chunk.equals(ZEROS)) await file.write(chunk, 0, chunk.length, size);
    size += chunk.length;
  }
  await file.truncate(size);
}

export async function unpack(fixture: string, to: string): Promise<void> {
  for (const name of await readdir(join(fixtures, fixture), { recursive: true })) {
    if (!name.endsWith('.br')) continue;
    const file = join(to, name.slice(0, -'.br'.length));
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await decompress(join(fixtures, fixture, name), file);
  }
}

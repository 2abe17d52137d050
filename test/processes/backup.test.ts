// A backup taken under load restores with its TTLs, also into a cluster with a different number of
// shards. A damaged file changes nothing. To run at full size:
//   BACKUP_KEYS=1000000 npx jest test/processes/backup
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, describe, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';

const KEYS = Number(process.env['BACKUP_KEYS'] ?? 5_000);
const HOUR_MS = 3_600_000;
const started: { stop(how: 'kill'): Promise<void> }[] = [];
afterAll(async () => {
  await Promise.all(started.map((one) => one.stop('kill')));
});

async function start(size: number, groups: number): Promise<ClusterProcess> {
  const cluster = await ClusterProcess.start({ size, args: [`--groups=${groups}`] });
  started.push(cluster);
  return cluster;
}

interface Valued {
  readonly value: string;
  readonly ttlMs?: number | null | undefined;
}

function isAsWritten(found: Valued | undefined, { value, ttlMs }: Valued): boolean {
  if (found?.value !== value) return false;
  const leftMs = found.ttlMs ?? 0;
  return ttlMs ? leftMs > ttlMs / 2 && leftMs <= ttlMs : leftMs === 0;
}

describe('a backup', () => {
  it('taken under load restores into a cluster with other shards', async () => {
    const [from, to] = await Promise.all([start(3, 1), start(1, 3)]);
    const file = `${from.dir}/saved`;
    await using cashe = await connect({ endpoints: from.endpoints, timeoutMs: 100_000 });
    const entries = Array.from({ length: KEYS }, (_, at) => {
      return { key: `k${at}`, value: `v${at}`, ttlMs: at % 3 === 0 ? HOUR_MS : null };
    });
    for (let at = 0; at < KEYS; at += 1_000) await cashe.setMany(entries.slice(at, at + 1_000));
    await cashe.set('soon', 'gone', { ttlMs: 1 });
    let isOver = false;
    const load = (async () => {
      for (let count = 0; !isOver; count += 1) await cashe.set(`load${count % 100}`, 'x');
    })();
    const via = `--endpoint=${from.endpoints[0]}`;
    // The backup starts during a split and waits for it to end. On a busy machine a node may still
    // be catching up.
    await waitUntil('a split', 60_000, async () => {
      const { text } = await command(['split', '0', '--into=2', via]);
      return /move to|still being split/.test(text) || undefined;
    });
    const saved = await command(['backup', file, via]);
    isOver = true;
    await load;
    expect(saved.text).toMatch(/^\d+ entries saved, \d+ bytes\n$/);
    expect(Number.parseInt(saved.text, 10)).toBeGreaterThanOrEqual(KEYS);

    const restored = await command(['restore', file, `--endpoint=${to.endpoints[0]}`]);
    expect(restored.text).toMatch(/^\d+ entries restored\n$/);
    await using other = await connect({ endpoints: to.endpoints, timeoutMs: 100_000 });
    for (let at = 0; at < KEYS; at += 1_000) {
      const written = entries.slice(at, at + 1_000);
      const found = await Promise.all(written.map(({ key }) => other.getEntry(key)));
      expect(written.filter((entry, place) => !isAsWritten(found[place], entry))).toEqual([]);
    }
    expect(await other.get('soon')).toBeUndefined();

    const bytes = readFileSync(file);
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1;
    writeFileSync(file, bytes);
    const damaged = await command(['restore', file, `--endpoint=${to.endpoints[0]}`]);
    expect(damaged).toMatchObject({ code: 5, text: expect.stringContaining('is damaged at byte') });
    writeFileSync(file, bytes.subarray(0, 1_000));
    const short = await command(['restore', file, `--endpoint=${to.endpoints[0]}`]);
    expect(short).toMatchObject({ code: 5, text: expect.stringContaining('it ends at byte') });
    rmSync(file);
  });
});

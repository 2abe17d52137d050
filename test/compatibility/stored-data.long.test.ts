// The data directories and backups that earlier releases wrote must keep opening. Each fixture's
// README describes how it was made. Runs on dist: build first.
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import {
  casheCommand,
  repositoryRoot,
  ServerProcess,
} from '../processes/support/server-process.js';
import { expectBulk, expectRounds, writeBulk, writeRound } from './collection-rounds.js';

const fixtures = join(repositoryRoot, 'test/fixtures');
const YEAR_MS = 365 * 24 * 60 * 60 * 1000;
let directory = '';

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-release-'));
  await unpack('release-c4ef0e3', directory);
});
afterAll(() => rm(directory, { recursive: true, force: true }));

async function unpack(fixture, to) {
  for (const name of await readdir(join(fixtures, fixture), { recursive: true })) {
    if (!name.endsWith('.br')) continue;
    const file = join(to, name.slice(0, -'.br'.length));
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await writeFile(file, brotliDecompressSync(await readFile(join(fixtures, fixture, name))));
  }
}

async function pack(from, fixture) {
  await rm(join(fixtures, fixture, 'node'), { recursive: true, force: true });
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
  for (const name of await readdir(from, { recursive: true })) {
    if (!(await stat(join(from, name))).isFile() || name.endsWith('.owner')) continue;
    const file = join(fixtures, fixture, `${name}.br`);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, brotliCompressSync(await readFile(join(from, name)), { params }));
  }
}

/** The entries that remain of one round of writes, as [key, value in hex]. */
function entriesOf(round) {
  const numbered = (count, entry) => Array.from({ length: count }, (_, n) => entry(n));
  return [
    ...numbered(30, (n) => [`plain:${n}`, `value ${n}`]),
    ...numbered(12, (n) => [`tagged:${n}`, `tagged ${n}`]),
    ['retagged', 'written after the invalidation'],
    ['counter', '42'],
    ['big-counter', String(2n ** 62n)],
    ['expiring', 'in 50 years'],
    ['bytes', [0, 255, 128, 10]],
    ['schlüssel-😀', 'ünïcode'],
    ['{tx}a', 'a'],
    ['{tx}n', '3'],
  ].map(([key, value]) => [`${round}:${key}`, Buffer.from(value).toString('hex')]);
}

async function contentsOf(cashe) {
  const contents = new Map();
  for await (const { key, value } of cashe.scan({ as: 'bytes' })) {
    contents.set(key, Buffer.from(value).toString('hex'));
  }
  return contents;
}

async function withNode(dataDir, run) {
  const [address, raft] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const flags = [`--data-dir=${dataDir}`, `--listenaddr=${address}`, `--raftaddr=${raft}`];
  const node = new ServerProcess(['--id=old', ...flags]);
  try {
    await node.serves();
    const cashe = await connect(`cashe://${address}`, { timeoutMs: 100_000 });
    await run(cashe, `--endpoint=${address}`, node).finally(() => cashe.close());
  } finally {
    await node.stop();
  }
}

it('opens the data directory, with its shards, tags, counters and TTLs', async () => {
  const dataDir = join(directory, 'node');
  expect((await command(['verify', dataDir])).code).toBe(0);
  await withNode(dataDir, async (cashe, endpoint) => {
    const expected = new Map(['early', 'late', 'tail'].flatMap(entriesOf));
    for (let n = 1; n < 12; n += 2) expected.delete(`late:tagged:${n}`);
    expected.set('late:counter', Buffer.from('43').toString('hex'));
    expect(await contentsOf(cashe)).toEqual(expected);
    const { text } = await command(['groups', endpoint]);
    expect(text).toMatch(/ 1 +0-340 .* 2 +341-681 .* 3 +682-1023 /s);
    for (const round of ['early', 'tail']) {
      expect(await cashe.ttl(`${round}:expiring`)).toBeGreaterThan(YEAR_MS);
      expect((await cashe.increment(`${round}:big-counter`, 1n)).count).toBe(2n ** 62n + 1n);
    }
    await cashe.invalidateTag('all');
    const untagged = [...expected.keys()].filter((key) => !key.includes(':tagged:'));
    expect([...(await contentsOf(cashe)).keys()].sort()).toEqual(untagged.sort());
  });
});

it('restores the backup, with its counters and TTLs', async () => {
  await withNode(join(directory, 'restored'), async (cashe, endpoint) => {
    expect(await command(['restore', join(directory, 'backup'), endpoint])).toMatchObject({
      code: 0,
    });
    expect(await contentsOf(cashe)).toEqual(new Map(['early', 'late'].flatMap(entriesOf)));
    expect(await cashe.ttl('early:expiring')).toBeGreaterThan(YEAR_MS);
    expect(await cashe.ttl('early:plain:0')).toBeNull();
    expect((await cashe.increment('late:counter')).count).toBe(43);
  });
});

it('opens a data directory and restores a backup with every type of collection', async () => {
  const fixture = 'log-format-16';
  const unpacked = join(directory, fixture);
  await unpack(fixture, unpacked);
  await withNode(join(unpacked, 'node'), async (cashe, endpoint) => {
    await expectRounds(cashe, ['early', 'tail']);
    await cashe.commands.execute(['FLUSHALL']);
    const restored = await command(['restore', join(unpacked, 'backup'), endpoint]);
    expect(restored).toEqual({ code: 0, text: '13 entries restored\n' });
    await expectRounds(cashe, ['early']);
  });
});

/** Writes a new fixture with the server and the CLI that TEST_CASHE_COMMAND names. */
async function record(fixture) {
  const recorded = join(directory, 'recorded');
  await withNode(join(recorded, 'node'), async (cashe, endpoint, node) => {
    const run = (...args) => execFileSync(process.execPath, [casheCommand, ...args, endpoint]);
    await writeRound(cashe, 'unsplit');
    await writeBulk(cashe, 'early');
    run('split', '0', '--into=3');
    await writeRound(cashe, '{late}');
    run('backup', join(recorded, 'backup'));
    await writeRound(cashe, '{tail}');
    await writeBulk(cashe, 'tail');
    await cashe.close();
    await node.kill();
  });
  await pack(recorded, fixture);
}

it('opens the sharded collections of 0.3.0, and restores its backup', async () => {
  if (process.env['RECORD_FIXTURE']) await record(process.env['RECORD_FIXTURE']);
  const unpacked = join(directory, 'release-305a2dc');
  await unpack('release-305a2dc', unpacked);
  expect((await command(['verify', join(unpacked, 'node')])).code).toBe(0);
  await withNode(join(unpacked, 'node'), async (cashe, endpoint) => {
    const { text } = await command(['groups', endpoint]);
    expect(text).toMatch(/ 1 +0-340 .* 2 +341-681 .* 3 +682-1023 /s);
    await expectBulk(cashe, 'early');
    await expectBulk(cashe, 'tail');
    await expectRounds(cashe, ['{late}', '{tail}', 'unsplit']);
    await cashe.commands.execute(['FLUSHALL']);
    const restored = await command(['restore', join(unpacked, 'backup'), endpoint]);
    expect(restored).toEqual({ code: 0, text: '48 entries restored\n' });
    await expectBulk(cashe, 'early');
    await expectRounds(cashe, ['{late}', 'unsplit']);
  });
});

// Fuzzes the readers of an AOF, of its manifest and of the replication stream.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { encodeReply } from '@cashe/codec';
import { CommandError } from '@cashe/codec/failures';
import { RdbError, RdbReader } from '@cashe/commands';
import fc from 'fast-check';
import { aofFilesOf, readCommand } from '../src/files/aof/aof-files.js';
import { openFiles } from '../src/files/file-import.js';
import { ChangedKeys } from '../src/follow/changed-keys.js';
import { ReplicaReader } from '../src/follow/replica-reader.js';
import { ImportReport } from '../src/import-report.js';

const runs = { numRuns: Number(process.env.FUZZ_RUNS ?? 150) };
const directory = mkdtempSync(join(tmpdir(), 'cashe-parsers-'));
afterAll(() => rmSync(directory, { recursive: true }));

const textOf = (...pieces) =>
  fc.array(fc.constantFrom(...pieces), { maxLength: 4 }).map((all) => all.join(''));
const junk = textOf(...'\r\n*$#-019a\0\xff', '\r\n', '9'.repeat(20), 'x'.repeat(5000));
const name = fc.constantFrom(
  ...'SELECT MULTI EXEC SET RPUSH LMOVE XADD XGROUP COPY MOVE SWAPDB FLUSHDB'.split(' '),
  ...'FUNCTION HSETEX HPEXPIREAT RESTORE ZUNIONSTORE EVAL other'.split(' '),
);
const argument = fc.oneof(junk, fc.constantFrom('k', '0', '1', '-1', '1.5', '99', 'DB', 'FIELDS'));
const commands = fc.array(
  fc.tuple(name, fc.array(argument, { maxLength: 5 })).map((all) => all.flat()),
);
const damages = fc.array(fc.tuple(fc.nat(), fc.nat(3), junk), { maxLength: 3 });
const chunkBytes = fc.integer({ min: 1, max: 300 });

const encoded = (all) => all.map((args) => encodeReply(args, 2)).join('');
const chunksOf = (text, bytes) => text.match(new RegExp(`.{1,${bytes}}`, 'gs')) ?? [];
const damaged = (text, all) =>
  all.reduce((whole, [position, removed, added]) => {
    const at = position % (whole.length + 1);
    return whole.slice(0, at) + added + whole.slice(at + removed);
  }, text);
const expectRefusal = (error) => {
  if (!(error instanceof CommandError)) throw error;
};

async function replicated(text, bytes) {
  const connection = new ReplicaReader(Readable.from(chunksOf(text, bytes)));
  const received = [];
  try {
    await connection.skipSnapshot();
    for (;;) received.push(await connection.command());
  } catch (error) {
    expect(error.message).toMatch(/was closed|does not speak/);
    return received;
  }
}

function appended(text, bytes) {
  const chunks = chunksOf(text, bytes).reverse();
  const reader = new RdbReader({ pull: () => chunks.pop() ?? '', stringBytesMax: 2 ** 20 });
  const read = [];
  try {
    for (;;) read.push(readCommand(reader));
  } catch (error) {
    expect(error).toBeInstanceOf(RdbError);
    return read;
  }
}

it('reads the same commands however their bytes arrive', () =>
  fc.assert(
    fc.asyncProperty(commands, junk, fc.boolean(), chunkBytes, async (all, rdb, hasMark, bytes) => {
      const mark = 'm'.repeat(40);
      const snapshot = hasMark ? `$EOF:${mark}\r\n${rdb}${mark}` : `$${rdb.length}\r\n${rdb}`;
      const received = await replicated(`\n\n${snapshot}${encoded(all)}`, bytes);
      expect(received.map(({ args }) => args)).toEqual(all);
      const valid = all.filter(([first]) => first !== 'SELECT');
      expect(appended(encoded(valid), bytes)).toEqual(valid);
    }),
    runs,
  ));

it('passes on only whole commands of a damaged stream, each with its exact length', () =>
  fc.assert(
    fc.asyncProperty(commands, damages, chunkBytes, async (all, changes, size) => {
      const text = damaged(encoded(all), changes);
      const changed = new ChangedKeys(undefined, async () => []);
      changed.edits.start(0, 'k', 'list');
      const withoutZeros = (bytes) => bytes.replace(/([*$])0+(?=\d)/g, '$1');
      let offset = 0;
      for (const { args, bytes } of await replicated(`$0\r\n${text}`, size)) {
        expect(withoutZeros(text.slice(offset, offset + bytes))).toBe(
          withoutZeros(encoded([args])),
        );
        await (async () => changed.add(args, offset))().catch(expectRefusal);
        offset += bytes;
      }
      await replicated(damaged(`$EOF:${'m'.repeat(40)}\r\n`, changes), size);
    }),
    runs,
  ));

it('replays a damaged AOF or rejects it with a reason', () =>
  fc.assert(
    fc.asyncProperty(commands, damages, async (all, changes) => {
      const file = join(directory, 'one.aof');
      writeFileSync(file, damaged(encoded(all), changes), 'latin1');
      const write = async (text) => expect(text).not.toContain('internal error');
      const report = new ImportReport({ write, printError: write }, undefined, true);
      await openFiles(file, report).then(() => report.print(), expectRefusal);
    }),
    { ...runs, examples: [[[['SELECT', '-1'], ['MOVE']], []]] },
  ));

it('takes only files of its own directory from a manifest', () => {
  const word = textOf('a', '.', '..', '/', '"', '\\', '\\x2f', '\\x00', ' ');
  fc.assert(
    fc.property(word, damages, (file, changes) => {
      const manifest = join(directory, 'a.manifest');
      writeFileSync(
        manifest,
        damaged(`file ${file} seq 1 type b\nfile "${file}" type i\n`, changes),
      );
      try {
        for (const path of aofFilesOf(manifest)) expect(dirname(path)).toBe(directory);
      } catch (error) {
        expectRefusal(error);
      }
    }),
    runs,
  );
});

// `cashe restore` rejects a malformed file before it connects, even if the checksums are right.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BackupPart, BackupResponse, BackupStart } from '@cashe/proto';
import { BACKUP_FIRST_LINE_WITH_PARTS, backupFrame } from '@cashe/server/calls';
import { afterAll, expect, it } from '@jest/globals';
import { seeded } from '../../../../core/store/test/support/random.js';
import { restore } from '../../../src/commands/backup/restore.js';
import { CommandError, exitCodes } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-restore-'));
afterAll(() => rmSync(directory, { recursive: true }));
const accepted = new Error('the file was accepted');

function partOf(key: string, isLast: boolean, fields: Partial<BackupPart> = {}): BackupPart {
  const items = [{ fields: [Buffer.from('member')] }];
  return BackupPart.create({ key: Buffer.from(key), type: 'set', items, isLast, ...fields });
}

function messagesOf(parts: BackupPart[]): Uint8Array[] {
  const responses: BackupResponse['part'][] = [
    { $case: 'start', value: BackupStart.create({ group: 1 }) },
    { $case: 'entries', value: { entries: [], parts } },
    { $case: 'end', value: { entries: 0, parts: parts.length } },
  ];
  return responses.map((part) => BackupResponse.encode({ part }).finish());
}

/** Returns the error that ends the restore: `accepted` if it got as far as connecting. */
function outcomeOf(messages: readonly Uint8Array[]): Promise<unknown> {
  const file = join(directory, 'backup');
  const frames = [...messages, new Uint8Array(0)].map(backupFrame);
  writeFileSync(file, Buffer.concat([Buffer.from(BACKUP_FIRST_LINE_WITH_PARTS), ...frames]));
  const options = { endpoints: [], timeoutMs: 1, keepTtl: false };
  return restore(() => Promise.reject(accepted), fakeIo(), file, options).catch((error) => error);
}

const valid = messagesOf([partOf('a', false), partOf('a', true), partOf('b', true)]);

it('accepts a key in several parts', async () => {
  expect(await outcomeOf(valid)).toBe(accepted);
});

it.each([
  ['a key without its last part', messagesOf([partOf('a', false)])],
  ['a key that another interrupts', messagesOf([partOf('a', false), partOf('b', true)])],
  [
    'a key that changes its database',
    messagesOf([partOf('a', false), partOf('a', true, { database: 1 })]),
  ],
  ['entries outside a group', [valid[1]!]],
  ['a message that is not protobuf', [Uint8Array.of(0x12, 0x7f)]],
])('rejects %s', async (_what, messages) => {
  expect(await outcomeOf(messages)).toMatchObject({ exitCode: exitCodes.refused });
});

it('accepts or rejects randomly damaged messages, and fails in no other way', async () => {
  const random = seeded(1);
  let rejected = 0;
  for (let run = 0; run < 150; run++) {
    const messages = valid.map((message) => Uint8Array.from(message));
    const message = messages[random(4) % 3 || 1]!;
    message[random(message.length)] = random(256);
    const outcome = await outcomeOf(messages);
    if (outcome === accepted) continue;
    expect(outcome).toBeInstanceOf(CommandError);
    rejected++;
  }
  expect(rejected).toBeGreaterThan(30);
});

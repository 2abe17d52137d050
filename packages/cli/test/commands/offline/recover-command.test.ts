// `cashe recover` shows what may be lost, requires confirmation, and reports through its exit code.

import type { Recovery, RecoveryReport } from '@cashe/server/process';
import { RecoveryRejectedError } from '@cashe/server/process';
import { StorageError } from '@cashe/wal';
import { describe, expect, it } from '@jest/globals';
import {
  type RecoverOptions,
  recoverActions,
} from '../../../src/commands/offline/recover-command.js';
import { exitCodes } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

const newestEntry = '2026-01-02T03:04:05.678Z';
const lost: RecoveryReport = {
  directory: '/d',
  clusterId: 'c1',
  nodeId: 'n1',
  isAlone: false,
  refusal: undefined,
  clientAddress: 'n1:3000',
  isWhole: true,
  lostGroups: [],
  groups: [
    {
      group: 0,
      from: 'n1',
      voters: ['n1', 'n2', 'n3'],
      committedIndex: 40,
      lastTerm: 3,
      lastIndex: 42,
      newestEntry,
      newestEntryAgeMs: 7_300_000,
    },
  ],
  members: ['n2', 'n3'].map((nodeId) => ({
    nodeId,
    clientAddress: `${nodeId}:3000`,
    isAlive: false,
    groups: [],
    movedAway: [],
    answer: 'no answer: connection refused',
  })),
};
const none: RecoverOptions = { dryRun: false, yes: false, json: false };

interface Ran {
  readonly text: string;
  readonly questions: readonly string[];
  /** How often the recovery ran. */
  readonly runs: number;
  /** The exit code, or the error that was thrown. */
  readonly result: unknown;
}

async function recover(
  options: Partial<RecoverOptions>,
  {
    report = lost,
    line = '',
    failure,
  }: { report?: RecoveryReport; line?: string; failure?: Error },
): Promise<Ran> {
  const io = fakeIo({ line });
  let runs = 0;
  const recovery: Recovery = {
    report,
    run: async () => {
      runs += 1;
      if (failure !== undefined) throw failure;
    },
  };
  const { recover: act } = recoverActions(async () => recovery, io);
  const result = await act(new Map(), { ...none, ...options }).catch((error: unknown) => error);
  return { text: io.out.join(''), questions: io.questions, runs, result };
}

describe('recover', () => {
  it('shows the log and the possible loss, and runs once the id is typed', async () => {
    const { text, questions, runs, result } = await recover({}, { line: 'n1' });
    expect([runs, result]).toEqual([1, exitCodes.ok]);
    expect(questions).toEqual(['\nType n1 to continue: ']);
    expect(text).toContain(
      [
        'SHARD  LOG OF  VOTERS    COMMITTED  LAST TERM  LAST  NEWEST ENTRY',
        `    0  n1      n1 n2 n3         40          3    42  ${newestEntry}  2h 1m ago`,
      ].join('\n'),
    );
    expect(text).toContain('n2      n2:3000  no answer: connection refused');
    expect(text).toContain(
      'Every write that other voters acknowledged and that is not in this log',
    );
    expect(text).toContain('The entries after 40 in shard 0 may never have been');
    expect(text).toContain(
      'n2, n3: removed permanently. Never start them on their old data directories',
    );
    expect(text).toMatch(/n1 is the only voter of shard 0\.\nStart it with its usual command/);
    expect(text).toContain('directory with --leaderaddr=n1:3000');
  });

  it('explains that a partial recovery leaves other groups unchanged', async () => {
    const { text } = await recover({ yes: true }, { report: { ...lost, isWhole: false } });
    expect(text).toContain('n2, n3: removed permanently from shard 0, but not from other');
    expect(text).not.toContain('Never start them');
    expect(text).toMatch(/receive replicas again.* cashe leave ID --replace/s);
  });

  it('names the missing groups, and warns that their keys are lost', async () => {
    const lostGroups = [{ group: 2, nodes: ['n2', 'n3'] }];
    const { text } = await recover({ yes: true }, { report: { ...lost, lostGroups } });
    expect(text).toMatch(/MISSING +WAS ON\nshard 2 +n2 n3/);
    expect(text).toContain('EVERY KEY of shard 2 is lost');
    expect(text).toContain('n1 is the only voter of shards 0, 2.');
  });

  it.each(['', 'yes', 'n2'])('does nothing when %j is typed', async (line) => {
    const { runs, result } = await recover({}, { line });
    expect(runs).toBe(0);
    expect(result).toMatchObject({ exitCode: exitCodes.negative });
  });

  it('does not prompt with --yes, and changes nothing with --dry-run', async () => {
    const yes = await recover({ yes: true }, {});
    expect([yes.runs, yes.questions, yes.result]).toEqual([1, [], exitCodes.ok]);
    const dry = await recover({ dryRun: true, yes: true }, {});
    expect([dry.runs, dry.questions, dry.result]).toEqual([0, [], exitCodes.ok]);
    expect(dry.text).toContain('PERMANENTLY');
  });

  it('prints only JSON with --json, and never prompts', async () => {
    const { text, runs } = await recover({ json: true, yes: true }, {});
    expect(JSON.parse(text)).toMatchObject({ nodeId: 'n1', isDone: true, groups: [{ group: 0 }] });
    expect(runs).toBe(1);
    const requested = await recover({ json: true }, { line: 'n1' });
    expect([requested.text, requested.runs]).toEqual(['', 0]);
    expect(requested.result).toMatchObject({ exitCode: exitCodes.usage });
  });

  it('is rejected while other members are running, even if confirmed', async () => {
    const report = { ...lost, refusal: 'n2 still runs' };
    const { runs, questions, result } = await recover({ yes: true }, { report });
    expect([runs, questions]).toEqual([0, []]);
    expect(result).toMatchObject({ message: 'n2 still runs', exitCode: exitCodes.refused });
    const dry = await recover({ dryRun: true }, { report });
    expect(dry.result).toBe(exitCodes.ok);
    expect(dry.text).toContain('Recovery would currently be rejected: n2 still runs');
  });

  it('does nothing if the node is already the only voter', async () => {
    const { text, runs, result } = await recover({}, { report: { ...lost, isAlone: true } });
    expect([runs, result]).toEqual([0, exitCodes.ok]);
    expect(text).toContain('n1 is the only voter already: nothing to do');
  });

  it('reports a failure in one line', async () => {
    const full = new StorageError('noSpace', 'the disk is full', { file: '/d' });
    const one = await recover({ yes: true }, { failure: full });
    expect(one.result).toMatchObject({
      name: 'CommandError',
      message: 'the disk is full',
      exitCode: exitCodes.unavailable,
    });
    const other = await recover(
      { yes: true },
      { failure: new RecoveryRejectedError('it has run') },
    );
    expect(other.result).toMatchObject({ message: 'it has run', exitCode: exitCodes.refused });
    expect((await recover({ yes: true }, { failure: new TypeError('bug') })).result).toBeInstanceOf(
      TypeError,
    );
  });
});

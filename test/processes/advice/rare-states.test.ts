// The advice for states that take a bug, a very old directory or several faults at once.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import {
  setGenesisFormat,
  useUpRecoveries,
} from '../../../packages/server/test/support/aged-directory.js';
import { Operator, THREE } from '../support/operator.js';
import { casheCommand, repositoryRoot, ServerProcess } from '../support/server-process.js';

async function restoreIntoNewCluster(site: Operator): Promise<void> {
  await site.start('spare', []).serves();
  await site.succeed('spare', 'restore', site.path('last.backup'));
  await site.findsEveryWrite(['spare']);
}

it('lets a node that lost its identity while it was leaving join again', async () => {
  await using site = await Operator.plan();
  await site.startThree();
  await site.succeed('n0', 'config', 'set', 'cluster.auto_split', 'off');
  await site.start('spare').serves();
  // The removal of n2 waits, because the learner that should take its vote is down.
  await site.stop(['spare', 'n2']);
  await site.reported('n0', /^spare .*connection refused/);
  await site.write('n0');
  rmSync(site.path('n2', 'identity'));
  const removal = site.succeed('n0', 'leave', 'n2', '--replace', '--timeout=300000');
  await site.hand.members('n0', 'n2 is leaving', (all) => all.some(({ leaving }) => leaving));
  site.start('n2');
  expect(await site.refusal('n2')).toMatch(/is leaving: wait until it has been removed.* --rejoin/);
  await site.stop('n2');
  await site.succeed('n0', 'leave', 'spare', '--timeout=100000');
  await removal;
  await site.start('n2', [site.seed('n0'), '--rejoin']).serves();
  await site.findsEveryWrite();
});

it('starts a failed replica again with a restart of its node', async () => {
  await using site = await Operator.plan({ groups: 2 });
  const { client, raft, dataDir } = site.hand.place('n2');
  const flags = ['--id=n2', `--listenaddr=${client}`, `--raftaddr=${raft}`, site.seed('n0')];
  const preload = join(repositoryRoot, 'packages/core/store/test/support/faulty-store.mjs');
  const args = [casheCommand, ...flags, `--data-dir=${dataDir}`];
  const faulty = site.hand.keep(new ServerProcess(args, `--import=${preload}`));
  for (const id of ['n0', 'n1']) site.start(id);
  await site.healthy();
  // A failure of the meta group would stop the whole node, but that group has no keys.
  await site.succeed('n0', 'set', 'poison', 'value', '--timeout=60000');
  site.written.set('poison', 'value');
  await faulty.logged('restart the node to start it again');
  await site.write('n0', 'n1');
  await faulty.stop();
  site.start('n2');
  await site.findsEveryWrite();
  await site.replicated();
});

it('restores a backup in place of a cluster that was recovered too often', async () => {
  await using site = await Operator.plan();
  await site.start('n0').serves();
  await site.stop('n0');
  await useUpRecoveries(site.path('n0'));
  await site.startThree();
  await site.succeed('n0', 'backup', site.path('last.backup'));
  await site.stop(THREE);
  expect(await site.recover('n0')).toEqual({
    code: 5,
    text: expect.stringMatching(/recovered too often: keep this directory.* restore a backup/),
  });
  await restoreIntoNewCluster(site);
});

it('restores a backup in place of a sharded cluster of an early release', async () => {
  await using site = await Operator.plan({ groups: 2 });
  site.start('n0');
  await site.write('n0');
  // This release takes the backup for the early one, and the genesis record then gets its format.
  await site.succeed('n0', 'backup', site.path('last.backup'));
  await site.stop('n0');
  await setGenesisFormat(site.path('n0'), 9);
  const { line } = await site.start('n0').fails();
  expect(line).toMatch(/by an early release.*back it up .* restore it into a new cluster/);
  await site.stop('n0');
  await restoreIntoNewCluster(site);
});

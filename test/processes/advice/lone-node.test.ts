// The advice for nodes that run alone, or on a copy of a directory, loses no acknowledged write.
import { cpSync, rmSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { cashe } from '../../../packages/cli/test/support/command.js';
import { flagIn, Operator, THREE } from '../support/operator.js';

it('keeps the writes of a first node that bootstrapped while its peers were down', async () => {
  await using site = await Operator.plan();
  await site.startThree();
  await site.stop(THREE);
  await site.loseDisk('n0');
  site.start('n0');
  await site.write('n0');
  await Promise.all(['n1', 'n2'].map((id) => site.start(id).serves()));
  const advice = await site.refusal('n0');
  expect(advice).toContain('9 keys; members: n0');
  await site.stop('n0');
  await site.runCommands(advice);
  site.start('n0', [flagIn(advice, 'leaderaddr')]);

  // The manual's steps to save the keys of a directory that was moved aside.
  const aside = site.path('n0', /\.aside-\w+/.exec(advice)[0]);
  const flags = ['--id=n0', `--data-dir=${aside}`];
  await site.start('spare', [...flags, flagIn(advice, 'keep-cluster')]).serves();
  await site.succeed('spare', 'backup', site.path('stray.backup'));
  await site.succeed('n1', 'restore', site.path('stray.backup'));
  await site.findsEveryWrite();
});

it('stops a lone node whose seed is foreign, unless the operator keeps its cluster', async () => {
  await using site = await Operator.plan();
  site.start('spare', []);
  site.start('n0');
  await site.write('n0');
  await site.restart('n0', [site.seed('spare'), `--keep-cluster=${'0'.repeat(32)}`]);
  const advice = await site.refusal('n0');
  expect(advice).not.toContain('cashe leave');
  await site.restart('n0', [site.seed('spare'), flagIn(advice, 'keep-cluster')]);
  await site.reported('n0', /its seed/);
  await site.write('n0');
  // The refusal is forgotten, so the flag is needed only once.
  await site.restart('n0');
  await site.findsEveryWrite(['n0']);
});

it('starts a lone node again whose identity file is missing', async () => {
  await using site = await Operator.plan();
  site.start('n0');
  await site.write('n0');
  await site.stop('n0');
  rmSync(site.path('n0', 'identity'));
  const missing = expect.stringContaining('"identity" is missing');
  expect(await cashe(['verify', site.path('n0')])).toEqual({ code: 1, text: missing });
  expect((await site.recover('n0')).text).toEqual(missing);
  site.start('n0');
  await site.restart('n0', [flagIn(await site.refusal('n0'), 'keep-cluster')]);
  await site.findsEveryWrite(['n0']);
});

it('adds a node in place of a copy of a running one', async () => {
  await using site = await Operator.plan();
  for (const id of ['n0', 'n1']) await site.start(id).serves();
  await site.write('n0');
  await site.stop('n1');
  cpSync(site.path('n1'), site.path('copy'), { recursive: true, filter: isNoLock });
  await site.start('n1').serves();
  await site.healthy(['n0', 'n1']);
  const copy = site.start('n2', ['--id=n1', `--data-dir=${site.path('copy')}`]);
  expect((await copy.fails()).line).toMatch(/DUPLICATE_NODE.*--id.*new --data-dir.*--leaderaddr/);
  await site.restart('n2');
  await site.findsEveryWrite();
});

it('continues from the member that has what a rolled-back only voter lacks', async () => {
  await using site = await Operator.plan();
  const both = ['n0', 'n1'];
  for (const id of both) await site.start(id).serves();
  await site.stop('n0');
  cpSync(site.path('n0'), site.path('copy'), { recursive: true, filter: isNoLock });
  site.start('n0');
  for (let n = 0; n < 10; n += 1) await site.write('n0');
  await site.replicated(both);
  await site.restart('n0', [`--data-dir=${site.path('copy')}`]);
  expect(await site.reported('n0', /diverged/)).toContain('copy both data directories');

  // The manual's steps for diverged logs.
  await site.stop(both);
  const { text } = await site.recover('n1');
  await site.start('n1').serves();
  await site.moveAside('n0');
  site.start('n0', [flagIn(text, 'leaderaddr')]);
  await site.findsEveryWrite(both);
});

const isNoLock = (path: string) => !path.includes('/lock-');

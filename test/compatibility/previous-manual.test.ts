// A program that follows the previous release's manual keeps working with this checkout. An example
// is left out only if the changelog's first release names its section, as `PAGE.md#ANCHOR`.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { cashe } from '../../packages/cli/test/support/command.js';
import {
  examplesOf,
  expectRuns,
  needsOnlyCluster,
  typeErrors,
  useCluster,
} from '../docs/examples.js';
import { readPage } from '../docs/markdown.js';
import { previousRelease } from './releases.js';

const previous = previousRelease();
const changes = readPage('CHANGELOG.md').split(/^## /m)[1] ?? '';
const named = Array.from(changes.matchAll(/`([\w/-]+\.md#[\w-]+)`/g), ([, name]) => name);
const nameOf = ({ path, section }) => `${path}#${section}`;
const all = examplesOf(previous);
const kept = all.filter((example) => !named.includes(nameOf(example)));
useCluster();

it('finds each section that the changelog names', () => {
  expect(named.filter((name) => !all.map(nameOf).includes(name))).toEqual([]);
});

it('compiles the TypeScript examples', async () => {
  expect(await typeErrors(kept.filter(({ language }) => language === 'ts'))).toBe('');
});

it.each(kept.filter(needsOnlyCluster))(
  'runs the example at $path#$section, line $line',
  expectRuns,
);

it('still documents the log messages and metrics on which alerts depend', () => {
  const namesIn = (page: string): string[] => {
    const errors = /^### Errors$(.*?)^#/ms.exec(page)?.[1] ?? '';
    const messages = errors.split('\n').map((row) => row.split('|')[1] ?? '');
    const metrics = page.match(/^\| [`\w, ]+ \| (gauge|counter|histogram) \|/gm) ?? [];
    return [...messages, ...metrics].flatMap((cell) => cell.match(/`[^`]+`/g) ?? []);
  };
  const path = 'docs/operating/monitoring.md';
  const [before, now] = [readFileSync(join(previous, path), 'utf8'), readPage(path)].map(namesIn);
  expect(before.length).toBeGreaterThan(50);
  expect(before.filter((name) => !now.includes(name) && !changes.includes(name))).toEqual([]);
});

it.each(readdirSync(join(previous, 'configs')))('reads configs/%s', async (name) => {
  const { code, text } = await cashe([
    'config',
    'print',
    '--config',
    join(previous, 'configs', name),
  ]);
  expect(code === 0 ? '' : text).toBe('');
});

// Runs on dist: build first.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

it('gives commands, subscriptions and gRPC calls exact types, and rejects wrong options', () => {
  const compiler = join(__dirname, '../../../node_modules/.bin/tsc');
  const flags = '--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --types node';
  const names = ['commands', 'subscriptions', 'admin', 'connect', 'grpc'];
  const programs = names.map((name) => join(__dirname, 'programs', `typed-${name}.ts`));
  const { status, stdout } = spawnSync(compiler, [...flags.split(' '), ...programs], {
    encoding: 'utf8',
  });
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' });
});

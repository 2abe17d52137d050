// Runs install.sh on a host of production/hosts.sh, with a stand-in for the program.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { casheCommand } from '../processes/support/server-process.js';

const TIMEOUT_MS = 120_000;
const directory = mkdtempSync(join(tmpdir(), 'cashe-install-'));
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
const script = `
  init() { node "$CLI" init cashe0 --no-program "$@" && scp -rp cluster/hosts/cashe0 cashe0:; }
  run() { ssh cashe0 sh cashe0/install.sh "$@" 2>&1 || echo "exit $?"; }
  install -D /dev/null hosts/cashe0/opt/cashe/current/node_modules/.bin/cashe
  init
  printf '#!/bin/sh\necho 0.14.0\n' >hosts/cashe0/opt/cashe/current/node_modules/.bin/cashe
  run --restart >/dev/null
  printf '#!/bin/sh\necho systemd 252\n' >hosts/bin/systemctl
  run --restart >unchanged
  init --data-dir=/mnt/cashe
  run >running
  run --restart >changed
  cp hosts/cashe0/etc/cashe/node.env kept.env
  rm hosts/cashe0/etc/systemd/system/cashe.service.d/host.conf
  mkdir hosts/cashe0/var/lib/cashe/wal
  run --restart >manual
  run --restart --force >forced
  run --restart >moved
  echo another >cluster/backup.token
  init
  run --clean >token
  grep -rlE 'PRIVATE KEY|TOKEN=another' hosts/cashe0 | sort >secrets
  run >cleaned
  ssh cashe0 sh "$PWD/cluster/hosts/cashe0/install.sh" --clean`;

beforeAll(() => {
  writeFileSync(join(directory, 'script.sh'), script);
  const hosts = [join(__dirname, 'production/hosts.sh'), join(directory, 'hosts')];
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  execFileSync('bash', [...hosts, process.execPath, 'script.sh'], {
    cwd: directory,
    env: { PATH, NODE_COMPILE_CACHE, CLI: casheCommand },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
}, 2 * TIMEOUT_MS);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

it("deletes the secrets of a copy with --clean, but not those of the cluster's directory", () => {
  expect(read('secrets')).toMatch(/^\S+etc\/cashe\/backup.env\n\S+etc\/cashe\/node.key\n$/);
  expect(read('cleaned')).toContain('copy the directory again\nexit 1');
  expect(read('cluster/hosts/cashe0/node.key')).toContain('PRIVATE KEY');
});

it('says that the cluster must know a changed backup token', () => {
  expect(read('token')).toContain('cashe access token add backup');
  expect(read('moved')).not.toContain('token');
});

it('installs a changed data directory only with --force', () => {
  for (const name of ['changed', 'manual']) {
    expect(read(name)).toMatch(/from \/var\/lib\/cashe to \/mnt\/cashe.*\nexit 1/);
  }
  expect(read('kept.env')).not.toContain('/mnt');
  expect(read('running')).toContain('keeps running');
  for (const name of ['unchanged', 'forced', 'moved']) expect(read(name)).toContain('has started');
});

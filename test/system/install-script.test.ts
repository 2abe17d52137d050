// Runs install.sh on a host of production/hosts.sh, with a systemctl that starts nothing.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';

const TIMEOUT_MS = 120_000;
const directory = mkdtempSync(join(tmpdir(), 'cashe-install-'));
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
const script = `
  init() { node "$CLI" init cashe0 --no-program "$@" && scp -rp cluster/hosts/cashe0 cashe0:; }
  run() { ssh cashe0 sh cashe0/install.sh "$@" 2>&1 || echo "exit $?"; }
  install -D /dev/null hosts/cashe0/opt/cashe/current/node_modules/.bin/cashe
  init
  for version in 243 244; do
    printf '#!/bin/sh\necho systemd %s\n' $version >hosts/bin/systemctl
    run --restart >unchanged
    cp hosts/cashe0/etc/systemd/system/cashe-backup.service $version
  done
  init --data-dir=/mnt/cashe
  run >running
  run --restart >changed
  cp hosts/cashe0/etc/cashe/node.env kept.env
  rm hosts/cashe0/etc/systemd/system/cashe.service.d/host.conf
  mkdir hosts/cashe0/var/lib/cashe/wal
  run --restart >manual
  run --restart --force >forced
  run --restart >moved`;

beforeAll(() => {
  writeFileSync(join(directory, 'script.sh'), script);
  const hosts = [join(__dirname, 'production/hosts.sh'), join(directory, 'hosts')];
  execFileSync('bash', [...hosts, process.execPath, 'script.sh'], {
    cwd: directory,
    env: { PATH: process.env.PATH, CLI: join(__dirname, '../../packages/cli/bin/cashe.mjs') },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
}, 2 * TIMEOUT_MS);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

it('installs a backup unit that restarts only on systemd 244 or newer', () => {
  expect(read('243')).not.toMatch(/^Restart/m);
  expect(read('244')).toMatch(/^Restart=on-failure/m);
});

it('installs a changed data directory only with --force', () => {
  for (const name of ['changed', 'manual']) {
    expect(read(name)).toMatch(/from \/var\/lib\/cashe to \/mnt\/cashe.*\nexit 1/);
  }
  expect(read('kept.env')).not.toContain('/mnt');
  expect(read('running')).toContain('keeps running');
  for (const name of ['unchanged', 'forced', 'moved']) expect(read(name)).toContain('has started');
});

// Runs the commands of docs/operating/production.md, and of the pages that continue it, on hosts
// that are network namespaces. Scripts in production/bin stand in for ssh and systemd. Needs
// systemd-analyze.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { codeBlocks, readPage, root } from '../docs/markdown.js';

const TIMEOUT_MS = 870_000;
const directory = mkdtempSync(join(tmpdir(), 'cashe-production-'));
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');

/** production-clients.test.ts runs the optional section on client certificates. */
function blocksOf(page: string, wanted: string): string[] {
  return codeBlocks(readPage(`docs/operating/${page}.md`))
    .filter(({ language, section }) => language === wanted && section !== 'client-certificates')
    .map(({ code }) => code.replace('/path/to/cashe', `'${root}'`));
}

/** The page's only shell block that contains `text`. */
function blockWith(page: string, text: string): string {
  const found = blocksOf(page, 'sh').filter((code) => code.includes(text));
  if (found.length !== 1) throw new Error(`${page}.md has ${found.length} blocks with ${text}`);
  return found[0];
}

const [init, ...steps] = blocksOf('production', 'sh');
const addition = blockWith('members', 'cashe init');
const renewal = blockWith('tls', 'cashe cert renew');
const trial = blockWith('backups', '--data-dir=trial');
const fetching = blockWith('recovery', 'cashe init');
const upgrade = blockWith('upgrading', 'cashe init');

/** Runs the renewal's loop after `command`, and waits until every node has reloaded its files. */
const reloadAfter = (command: string, reloads: number, check = 'cashe get greeting'): string =>
  `${renewal.replace('cashe cert renew --all', command)}
  for log in hosts/cashe[012]/var/log/*.log; do
    until (($(grep -c 'files read again' $log) >= ${reloads})); do sleep 0.1; done
  done
  ${check}\n`;

/** The shell commands in order. The output of each part goes to a file of its name. */
const parts = {
  // With another name, the same build counts as an earlier release.
  init: `${init}sed -i s/^PROGRAM=.*/PROGRAM=earlier/ cluster/hosts/*/install.env`,
  setup: steps.join(''),
  units: `ssh cashe0 'systemd-analyze verify /etc/systemd/system/cashe*[er]' 2>&1`,
  copies: 'find hosts/*/run -name node.key -o -name backup.env',
  console: `for path in '' v1/cluster/access; do
    curl -fsSL --cacert cluster/ca.crt -H 'Accept: text/html, */*' \\
      --oauth2-bearer "$(cat cluster/console.token)" https://cashe0:8080/$path
    done`,
  timers: 'ls hosts/*/run/*.timer.enabled',
  application: 'node application.mjs',
  anonymous: 'env -u CASHE_TLS_CERT -u CASHE_TLS_KEY cashe get greeting 2>&1 || true',
  trial,
  policy: 'cashe restore cluster/latest.backup --with-access --if-absent',
  // The installed copy of Cashe has all that `init` needs.
  foreign: `ssh cashe0 '/opt/cashe/current/node_modules/.bin/cashe init cashe0 other --no-program
    for id in cashe0 other; do sh cluster/hosts/$id/install.sh 2>&1; done' || true`,
  certificates: ['renew --all', 'rotate-ca start', 'rotate-ca switch', 'rotate-ca finish']
    .map((command, at) => reloadAfter(`cashe cert ${command}`, at + 1))
    .join(''),
  // The upgrade then takes a backup with the recovered token.
  lost: `mv cluster lost
    ${fetching}
    ${reloadAfter('cashe cert rotate-ca start', 5, '')}
    ${reloadAfter('cashe cert rotate-ca switch', 6, 'cashe init --no-program')}
    ${reloadAfter('cashe cert rotate-ca finish', 7)}`,
  upgrade: `${upgrade}ssh cashe2 'ls /opt/cashe; readlink /opt/cashe/current'`,
  // The upgrade has just restarted the nodes for real.
  restarts: `restart_node() { echo "restart $1"; }\n${blocksOf('upgrading', 'sh')[0]}`,
  // On a loaded machine, a node can be unready for a moment.
  operations: `for attempt in 1 2 3 4 5; do bash -e operations.sh && break; done`,
  failure: 'ssh cashe0 systemctl stop cashe; cashe get greeting; cashe status || true',
  // The node notices the damage only after it has opened its ports.
  damaged: `scp -rp cluster/hosts/cashe0 cashe0:
    ssh cashe0 'cp -a /var/lib/cashe saved
    for file in /var/lib/cashe/wal/*; do yes | head -c 9999 | dd of=$file conv=notrunc; done
    sh cashe0/install.sh 2>&1; cp -a saved/. /var/lib/cashe; sh cashe0/install.sh'`,
  addition: `${addition.replace('2GiB', '$& --data-dir=/mnt/disk/cashe --backup-host=cashe3')}
    ls hosts/cashe3/mnt/disk/cashe`,
  movedTimers: `scp -rp cluster/hosts/cashe0 cashe0: && ssh cashe0 sh cashe0/install.sh >&2
    ls hosts/*/run/*.timer.enabled`,
};

beforeAll(async () => {
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(join(directory, 'application.mjs'), blocksOf('production', 'ts')[0]);
  writeFileSync(join(directory, 'operations.sh'), blockWith('monitoring', 'cashe members'));
  const script = Object.entries(parts).map(([name, code]) => `{\n${code}\n} > ${name}.out\n`);
  // The default deadline is too short for a loaded test machine.
  const patient = script
    .join('')
    .replace(/cashe (set|access token add|access get|get|restore) /g, '$&--timeout=60000 ');
  writeFileSync(
    join(directory, 'guide.sh'),
    `trap 'echo "failed: $BASH_COMMAND" >&2' ERR\n${patient}`,
  );
  const hosts = [join(__dirname, 'production/hosts.sh'), join(directory, 'hosts')];
  await promisify(execFile)('bash', [...hosts, process.execPath, 'guide.sh'], {
    cwd: directory,
    env: { PATH: process.env.PATH, NODE_COMPILE_CACHE: join(directory, 'compiled') },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
}, 2 * TIMEOUT_MS);

afterAll(() => rmSync(directory, { recursive: true, force: true }), TIMEOUT_MS);

it('takes at most 20 lines of shell, and no function', () => {
  const guide = [init, ...steps, upgrade];
  expect(guide.join('').trimEnd().split('\n').length).toBeLessThanOrEqual(20);
  expect(guide.join('')).not.toMatch(/\(\)|\bfunction\b/);
});

it('forms a cluster that survives the loss of a host', () => {
  expect(read('setup.out')).toContain('survives 1 node failure now (3 of 3 voters ready)');
  expect(read('operations.out')).toMatch(/^balanced.*voter, leader/ms);
  expect(read('failure.out')).toMatch(/^hello.*survives 0 node failures now/s);
});

it('installs units that systemd-analyze accepts without a warning', () => {
  expect(read('units.out')).not.toContain('cashe');
});

it('serves a client with a token, and denies one without', () => {
  expect(read('application.out')).toBe('hello\n');
  expect(read('anonymous.out')).toMatch(/PERMISSION_DENIED|UNAUTHENTICATED/);
});

it('serves metrics at the addresses that Prometheus is given', () => {
  const [{ targets }] = parse(read('cluster/prometheus/prometheus.yml')).scrape_configs[0]
    .static_configs;
  expect(targets).toEqual(['cashe0:9464', 'cashe1:9464', 'cashe2:9464', 'cashe3:9464']);
  expect(read('setup.out').match(/cashe_keys\{/g)).toHaveLength(3);
});

it("restores the backup unit's file into a trial node", () => {
  expect(read('trial.out')).toMatch(/1 entry restored\nhello$/);
  expect(read('policy.out')).toContain('the access policy was replaced');
});

it('schedules the backups on exactly one host, also after they have moved', () => {
  expect(read('timers.out').match(/cashe\d/g)).toEqual(['cashe0']);
  expect(read('movedTimers.out').match(/cashe\d/g)).toEqual(['cashe3']);
});

it('does not install the files of another cluster or node', () => {
  expect(read('foreign.out')).toMatch(/do not trust each other.*\n.*this host is node cashe0/);
});

it('serves through a renewal and each step of a CA rotation', () => {
  expect(read('certificates.out').match(/hello/g)).toHaveLength(4);
  expect(read('hosts/cashe1/etc/cashe/ca.crt')).toBe(read('cluster/ca.crt'));
});

it("recovers from the loss of the cluster's directory", () => {
  expect(read('lost.out')).toMatch(/hello$/);
  expect(read('cluster/ca.crt')).not.toContain(read('lost/ca.crt'));
});

it('leaves no copy of a key or token on the hosts', () => {
  expect(read('copies.out')).toBe('');
});

it('opens the console, with a token that has admin permission', () => {
  expect(read('console.out')).toMatch(/<html.*"operator"/s);
});

it('fails to start a node with a damaged log, and logs that as an error', () => {
  expect(read('damaged.out')).toMatch(/cashe0 did not start.*cashe0 has started/s);
  expect(read('hosts/cashe0/var/log/cashe.service.log')).toMatch(/^<3>.*the node must stop/m);
});

it('adds a host that has its data on another disk', () => {
  expect(read('addition.out')).toMatch(/^cashe3 +\S+.*^survives 1.*^wal$/ms);
});

it('restarts every node in the upgrade, and in the loop of upgrading.md', () => {
  expect(read('upgrade.out')).toMatch(/^([\d.]+-\w+)\ncurrent\nearlier\n\/opt\/cashe\/\1$/m);
  for (const name of ['upgrade.out', 'restarts.out']) {
    expect(read(name).match(/^survives 1/gm)).toHaveLength(4);
  }
  expect(read('hosts/cashe2/var/log/cashe.service.log').match(/"listening"/g)).toHaveLength(2);
  expect(read('restarts.out')).toContain('restart cashe2');
});

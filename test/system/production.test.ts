// Runs the commands of docs/production.md on three hosts that are network namespaces. Scripts in
// production/bin stand in for ssh and systemd. Needs the npm registry and systemd-analyze.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { codeBlocks, readPage, root } from '../docs/markdown.js';

const TIMEOUT_MS = 600_000;
const directory = mkdtempSync(join(tmpdir(), 'cashe-production-'));
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');

function blocksOf(page: string, wanted: string): string[] {
  return codeBlocks(readPage(`docs/${page}.md`))
    .filter(({ language }) => language === wanted)
    .map(({ code }) => code.replace('/path/to/cashe', `'${root}'`));
}

const [names, build, ...steps] = blocksOf('production', 'sh');
const upgrade = steps.pop();

/** The shell commands in order. The output of each part goes to a file of its name. */
const parts = {
  setup: [names, ...steps].join(''),
  units: `ssh cashe0 'systemd-analyze verify /etc/systemd/system/cashe*' 2>&1`,
  application: 'node release/application.mjs',
  anonymous: 'env -u CASHE_TLS_CERT -u CASHE_TLS_KEY cashe get greeting 2>&1 || true',
  upgrade: `${upgrade}ssh cashe2 ls /opt/cashe`,
  // The upgrade has just restarted the nodes for real.
  restarts: `restart_node() { echo "restart $1"; }\n${blocksOf('upgrading', 'sh')[0]}`,
  // On a loaded machine, a node can be unready for a moment.
  operations: `for attempt in 1 2 3 4 5; do bash -e operations.sh && break; done`,
  failure: 'ssh cashe0 systemctl stop cashe; cashe get greeting; cashe status || true',
};

beforeAll(async () => {
  const bash = (args: string[], env: NodeJS.ProcessEnv) =>
    promisify(execFile)('bash', args, {
      cwd: directory,
      env,
      timeout: TIMEOUT_MS,
      killSignal: 'SIGKILL',
    });
  await bash(['-ec', names + build], {
    ...process.env,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  });
  writeFileSync(join(directory, 'release/application.mjs'), blocksOf('production', 'js')[0]);
  writeFileSync(join(directory, 'operations.sh'), blocksOf('operations', 'sh')[0]);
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
  await bash([...hosts, process.execPath, 'guide.sh'], {
    PATH: process.env.PATH,
    NODE_COMPILE_CACHE: join(directory, 'compiled'),
  });
}, 2 * TIMEOUT_MS);

afterAll(() => rmSync(directory, { recursive: true, force: true }), TIMEOUT_MS);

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
  const [{ targets }] = parse(read('prometheus.yml')).scrape_configs[0].static_configs;
  expect(targets).toEqual(['cashe0:9464', 'cashe1:9464', 'cashe2:9464']);
  expect(read('setup.out').match(/cashe_keys\{/g)).toHaveLength(3);
});

it("restores the backup unit's file into a trial node", () => {
  expect(read('setup.out')).toMatch(/1 entry restored\nhello$/);
});

it('restarts every node in the upgrade, and in the loop of upgrading.md', () => {
  expect(read('upgrade.out').match(/^\d{8}-\d{6}$/gm)).toHaveLength(2);
  for (const name of ['upgrade.out', 'restarts.out']) {
    expect(read(name).match(/^survives 1/gm)).toHaveLength(4);
  }
  expect(read('hosts/cashe2/var/log/cashe.service.log').match(/"listening"/g)).toHaveLength(2);
  expect(read('restarts.out')).toContain('restart cashe2');
});

/**
 * `cashe init`. The CA, the certificates, `backup.token`, `cashe.yaml` and each host's `node.env`
 * are created once, and then belong to the operator. Every run derives all other files from them.
 */
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseConfig, readConfigText } from '@cashe/server/config';
import { createFile, replaceFile } from '@cashe/server/files';
import { newToken } from '@cashe/server/operator';
import { Authority } from './authority.js';
import {
  canRenewNodes,
  lifetimeWarning,
  sharedNames,
  type Wanted,
  wantedIn,
  writeCertificate,
} from './certificates.js';
import { type Host, hostNamed, hostWarnings, namedHosts, planHosts } from './hosts.js';
import { identityWarnings } from './identity-check.js';
import {
  ADMIN,
  adminText,
  backupText,
  configText,
  prometheusText,
  shellWord,
} from './init-text.js';
import { archiveProgram, type Program } from './program-archive.js';
import type { InitFlags } from './setup-command.js';
import { fail, namesIn, PUBLIC_MODE, packaged, readText } from './setup-files.js';
import { hasNameConstraints } from './x509.js';

/** What `cashe cert` or the operator may put into the directory before the first run. */
const PREPARED_NAME = /^(ca\..+|cashe\.yaml|backup\.token|admin|client|hosts|retired)$/;
/** Each run replaces these files. */
const DERIVED = ['admin.env', 'prometheus/prometheus.yml', 'prometheus/alerts.yaml'];
const STICKY_BIT = 0o1000;
/** Also in the certificates of `gen.sh` and the Helm chart, so one client setup fits them all. */
const SHARED_NAME = 'localhost';

interface Plan {
  readonly hosts: readonly Host[];
  readonly config: string;
  /** Without a token, as in a cluster that was set up by hand, backups stay as they are. */
  readonly backupToken: string | undefined;
  readonly backupHost: Host;
  readonly warnings: readonly string[];
}

export async function init(words: readonly string[], flags: InitFlags): Promise<string> {
  const at = (...path: string[]): string => join(flags.dir, ...path);
  const plan = planOf(words, flags);
  const { backupToken, config, hosts } = plan;
  const authority = new Authority(flags.dir);
  if (!authority.exists) await authority.create();
  let warning = plan.warnings.map((line) => `${line}\n`).join('') + makePrivate(flags.dir);
  const nodes = hosts.map(({ id, name }) => wantedIn(flags.dir, `node/${id}`, [name]));
  // One name outside a CA's constraints would make a whole certificate invalid.
  const sharedName = authority.trusted().some(hasNameConstraints) ? hosts[0]!.name : SHARED_NAME;
  let shortened = '';
  const certificates = [...withSharedNames(nodes, sharedName), wantedIn(flags.dir, ADMIN, [])];
  for (const wanted of certificates) {
    if (existsSync(wanted.file)) continue;
    if (!existsSync(at('ca.key'))) {
      const problem = `${wanted.file} is missing, and so is ca.key to issue it`;
      if (wanted.principal !== ADMIN) fail(problem);
      // The rotation that replaces a lost key needs the hosts' files first.
      warning += `Warning: ${problem}; cashe cert rotate-ca replaces a lost key\n`;
      continue;
    }
    const signer = authority.signer();
    await writeCertificate(wanted, flags.days, signer);
    shortened = lifetimeWarning(flags.days, signer);
  }
  if (sharedNames(nodes)?.length === 0) {
    const advice = canRenewNodes(flags.dir)
      ? `run: cashe cert renew --all --add-host=${sharedName} --dir=${shellWord(flags.dir)}`
      : 'have their issuer replace them with certificates that all list the same host name';
    warning +=
      "Note: the nodes' certificates share no name, which plain gRPC clients need to fail over. " +
      `To add one, ${advice}\n`;
  }
  if (backupToken && !existsSync(at('backup.token')))
    createFile(at('backup.token'), `${backupToken}\n`);
  if (!existsSync(at('cashe.yaml'))) createFile(at('cashe.yaml'), config);
  const program = flags.program ? archiveProgram(at('programs')) : undefined;
  for (const host of hosts) writeHost(host, plan, program);
  replaceFile(at('admin.env'), adminText(hosts, flags.dir));
  replaceFile(at('prometheus/prometheus.yml'), prometheusText(hosts), PUBLIC_MODE);
  replaceFile(at('prometheus/alerts.yaml'), readText(packaged('deploy/alerts.yaml')), PUBLIC_MODE);
  authority.distribute();
  return (
    summaryOf(plan, flags.dir) + warning + shortened + identityWarnings(flags.dir, certificates)
  );
}

/** The first certificates name all hosts, and later ones get the names that the others share. */
function withSharedNames(nodes: readonly Wanted[], added: string): Wanted[] {
  const shared = [...(sharedNames(nodes) ?? nodes.flatMap(({ hosts }) => hosts)), added];
  return nodes.map((node) => ({ ...node, hosts: [...new Set([...node.hosts, ...shared])] }));
}

/**
 * Closes the directory to other users, because operators save tokens and backups there. Returns a
 * warning instead if others may depend on it, as with `--dir=/srv`.
 */
function makePrivate(directory: string): string {
  const { mode, uid } = statSync(directory);
  if ((mode & 0o077) === 0 || process.getuid === undefined) return '';
  const isOwn = uid === process.getuid() && (mode & STICKY_BIT) === 0;
  if (isOwn && readdirSync(directory).every((name) => PREPARED_NAME.test(name))) {
    chmodSync(directory, 0o700);
    return '';
  }
  return (
    `Warning: ${directory} is open to other users. Before you save a token or a backup there, ` +
    `run: chmod 700 ${shellWord(directory)}\n`
  );
}

/** Validates all input before anything is written. */
function planOf(words: readonly string[], flags: InitFlags): Plan {
  const { backupHost: chosen, dir } = flags;
  const [configFile, tokenFile] = [join(dir, 'cashe.yaml'), join(dir, 'backup.token')];
  const named = namedHosts(words);
  for (const { id, name } of named) wantedIn(dir, `node/${id}`, [name]);
  if (
    named.length === 0 &&
    (flags.memoryBytes ?? flags.dataDir ?? flags.restPort ?? flags.join) !== undefined
  ) {
    fail('name the hosts that --memory-bytes, --data-dir, --rest-port or --join is for');
  }
  const isNew = !existsSync(configFile);
  const hasHosts = namesIn(join(dir, 'hosts')).some((id) =>
    existsSync(join(dir, 'hosts', id, 'node.env')),
  );
  if (!hasHosts && named.length === 0) fail(`${dir} has no hosts yet; name some, or pass --dir`);
  if (hasHosts && isNew) fail(`${configFile} is missing; copy it back from a host's directory`);
  // An operator who starts over deletes cashe.yaml, and keeps the other files of the earlier run.
  const hasRun = !isNew || (existsSync(tokenFile) && existsSync(join(dir, 'admin.env')));
  const foreign = !hasRun && DERIVED.map((name) => join(dir, name)).find(existsSync);
  if (foreign) fail(`${foreign} would be replaced; move it away, or pass another --dir`);
  const saved = existsSync(tokenFile) ? readText(tokenFile).trim() : undefined;
  if (saved !== undefined && !/^[\w.~+/-]+=*$/.test(saved)) fail(`${tokenFile} holds no token`);
  const token = saved ?? newToken();
  const config = isNew ? configText(named, token) : readConfigText(configFile);
  const hosts = planHosts(parseConfig(config, configFile), named, flags);
  const backupHost =
    chosen === undefined
      ? (hosts.find(({ directory }) => existsSync(join(directory, 'backup.env'))) ?? hosts[0]!)
      : hostNamed(hosts, chosen, '--backup-host');
  const warnings = hostWarnings(hosts, named, flags);
  return { hosts, config, backupToken: isNew ? token : saved, backupHost, warnings };
}

function writeHost(host: Host, plan: Plan, program: Program | undefined): void {
  const at = (name: string): string => join(host.directory, name);
  const { backupHost, backupToken, config, hosts } = plan;
  replaceFile(at('node.env'), host.environment);
  replaceFile(at('cashe.yaml'), config);
  for (const unit of namesIn(packaged('deploy/systemd'))) {
    replaceFile(at(`systemd/${unit}`), readText(packaged(`deploy/systemd/${unit}`)), PUBLIC_MODE);
  }
  if (backupToken && host === backupHost)
    replaceFile(at('backup.env'), backupText(hosts, backupToken));
  else rmSync(at('backup.env'), { force: true });
  if (program) replaceFile(at('program.tgz'), readFileSync(program.file), PUBLIC_MODE);
  else rmSync(at('program.tgz'), { force: true });
  const variables = {
    NODE_ID: host.id,
    DATA_DIR: host.options.dataDir,
    PROGRAM: program?.name,
    BACKUPS: backupToken && (host === backupHost ? 'on' : 'off'),
  };
  const lines = Object.entries(variables).map(
    ([name, text = '']) => `${name}=${shellWord(text)}\n`,
  );
  replaceFile(at('install.env'), lines.join(''));
  replaceFile(at('install.sh'), readText(packaged('deploy/install.sh')), 0o700);
}

function summaryOf({ backupHost, backupToken, hosts }: Plan, directory: string): string {
  const commands = hosts.map((host) => {
    const target = `root@${host.name.includes(':') ? `[${host.name}]` : host.name}:`;
    const copy = `scp -rp ${shellWord(host.directory)} ${shellWord(target)}`;
    return `  ${copy} && ssh root@${host.name} sh ${host.id}/install.sh --clean`;
  });
  return [
    `Wrote ${directory}. Keep it private: whoever has it controls the cluster.`,
    backupToken
      ? `${backupHost.id} takes the daily backups.`
      : `No backups are set up, because ${join(directory, 'backup.token')} is missing.`,
    ...(hosts.length < 3 ? ['With fewer than three hosts, the cluster survives no failure.'] : []),
    "Copy each host's directory to it, and run install.sh there as root, for example:",
    ...commands,
    'Then check the cluster:',
    `  . ${shellWord(join(directory, 'admin.env'))} && cashe status --wait\n`,
  ].join('\n');
}

/** Runs `cashe cert` and `cashe init`. */
import { quoted } from '@cashe/codec';
import type { Io } from '../../io/io.js';
import { table } from '../../io/table.js';
import { exitCodes } from '../../program/exit-codes.js';
import { Authority, isSignedBy } from './authority.js';
import {
  checkedHost,
  isManaged,
  issuedIn,
  lifetimeWarning,
  type Wanted,
  wantedIn,
  writeCertificate,
} from './certificates.js';
import { identityWarnings } from './identity-check.js';
import { init } from './init.js';
import type { RotationStep, Setup } from './setup-command.js';
import { fail } from './setup-files.js';
import { DAY_MS } from './x509.js';

const INSTALL = "Install each host's directory again";
const SPREAD = `${INSTALL}, and give ca.crt to all clients and to Prometheus.\n`;
const RESTART = 'Restart every client that reads its certificate only once';
const afterStep: Readonly<Record<RotationStep, string>> = {
  start:
    `ca.crt now also has the new CA.\n${SPREAD}` +
    'Restart every client that reads ca.crt only once, as Redis and gRPC clients do.\n' +
    'Otherwise it fails at its first new connection after the next step.\n' +
    'Then run: cashe cert rotate-ca switch\n',
  switch:
    `The new CA now signs.\n${INSTALL}, and give the clients their new certificates.\n` +
    `${RESTART} before the next step.\n` +
    'Then run: cashe cert rotate-ca finish\n',
  finish: `ca.crt now has only the new CA.\n${SPREAD}`,
};

const setup: Setup = {
  init,
  createCa: async ({ dir }) => {
    const authority = new Authority(dir);
    await authority.create();
    return `created the CA ${authority.file}\n`;
  },
  issue: async (principal, hosts, { days, dir }) => {
    const wanted = wantedIn(dir, principal, hosts);
    const existing = issuedIn(dir).find((one) => one.principal === principal);
    // Without the CA's key, the renewal that is suggested here would fail too.
    new Authority(dir).signer();
    if (existing) fail(`${existing.file} exists; to replace it, run cashe cert renew ${principal}`);
    return writeAll(dir, [wanted], days);
  },
  list: async ({ dir, json = false }) => list(dir, json),
  renew: async (principals, { addHost = [], all = false, days, dir }) => {
    if (all === principals.length > 0) fail('cert renew: either name principals or pass --all');
    const issued = issuedIn(dir);
    const unknown = principals.find((name) => !issued.some(({ principal }) => principal === name));
    if (unknown !== undefined)
      fail(`${dir} has no certificate of ${quoted(unknown)}; see cashe cert list`);
    if (issued.length === 0) fail(`${dir} has no certificates; pass --dir`);
    const added = addHost.map(checkedHost);
    const ca = new Authority(dir).signer().certificate;
    const wanted = issued
      .filter((one) => (all ? isManaged(one, [ca]) : principals.includes(one.principal)))
      .map((one) =>
        one.principal.startsWith('node/')
          ? { ...one, hosts: [...new Set([...one.hosts, ...added])] }
          : one,
      );
    if (wanted.length === 0) fail(`${dir} has no certificates from its own CA`);
    const lines = await writeAll(dir, wanted, days);
    return (
      `${lines}Install the new files where they are used. Nodes need no restart.\n` +
      `${RESTART} before the old one expires.\n`
    );
  },
  rotateCa: async (step, { days, dir }) => (await rotate(dir, step, days)) + afterStep[step],
};

export async function runSetup(io: Io, run: (setup: Setup) => Promise<string>): Promise<number> {
  await io.write(await run(setup));
  return exitCodes.ok;
}

async function writeAll(directory: string, all: readonly Wanted[], days: number): Promise<string> {
  const authority = new Authority(directory);
  const signer = authority.signer();
  let lines = '';
  for (const wanted of all) lines += await writeCertificate(wanted, days, signer);
  authority.distribute();
  return lines + lifetimeWarning(days, signer) + identityWarnings(directory, all);
}

async function rotate(directory: string, step: RotationStep, days: number): Promise<string> {
  const authority = new Authority(directory);
  const next = authority.pendingStep ?? 'start';
  const isRepeated =
    (step === 'start' && next === 'switch') || (step === 'switch' && next === 'finish');
  if (step !== next && !isRepeated) fail(`the next step is: cashe cert rotate-ca ${next}`);
  const outdated = (): Wanted[] => {
    const ca = authority.signer().certificate;
    return issuedIn(directory).filter(
      (one) => isManaged(one, authority.trusted()) && !isSignedBy(one.certificate, ca),
    );
  };
  if (step === 'switch') {
    if (!isRepeated) authority.switchToNext();
    return writeAll(directory, outdated(), days);
  }
  if (step === 'finish') {
    const [left] = outdated();
    if (left) fail(`${left.file} is from the former CA; repeat cashe cert rotate-ca switch`);
    authority.distrustRetired();
  } else if (!isRepeated) await authority.addNext();
  authority.distribute();
  return '';
}

function list(directory: string, isJson: boolean): string {
  const authority = new Authority(directory);
  const { file, pendingStep } = authority;
  const cas = authority
    .trusted()
    .map((certificate) => ({ principal: 'CA', hosts: [], file, certificate }));
  const rows = [...cas, ...issuedIn(directory)].map(({ certificate, ...names }) => ({
    ...names,
    issuer: certificate.issuer.replaceAll('\n', ', '),
    serialNumber: certificate.serialNumber,
    notAfter: new Date(certificate.validTo).toISOString(),
    daysLeft: Math.floor((Date.parse(certificate.validTo) - Date.now()) / DAY_MS),
  }));
  if (isJson) return `${JSON.stringify(rows, null, 2)}\n`;
  const text = table(
    ['PRINCIPAL', 'EXPIRES', 'DAYS LEFT', 'ISSUER', 'FILE', 'HOSTS'],
    rows.map((row) => [
      row.principal,
      row.notAfter.slice(0, 10),
      row.daysLeft < 0 ? 'expired' : String(row.daysLeft),
      row.issuer,
      row.file,
      row.hosts.join(', '),
    ]),
  );
  if (pendingStep === undefined) return text;
  return `${text}The CA is being replaced. The next step is: cashe cert rotate-ca ${pendingStep}\n`;
}

// `cashe cert` and `cashe init`, with OpenSSL as the judge. The guide's test runs their files.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, it } from '@jest/globals';

const program = join(__dirname, '../../packages/cli/test/support/command-runner.mjs');
const runner = fork(program, { execArgv: [] });
const exited = once(runner, 'exit').then(() => [{ status: 'the runner has exited' }]);
afterAll(() => Promise.all([runner.kill(), exited]));

let cwd: string;
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'cashe-setup-'));
});
afterEach(() => rmSync(cwd, { recursive: true }));

const sh = (script: string) =>
  execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8', stdio: 'pipe' });
const read = (name: string) => readFileSync(join(cwd, 'cluster', name), 'utf8');
const verify = (name: string, flags = '', ca = 'cluster/ca.crt') =>
  sh(`openssl verify -x509_strict ${flags} -CAfile ${ca} cluster/${name}.crt`);
const init = (words: string, code = 0) => cashe(`init --no-program ${words}`.trim(), code);

async function cashe(words: string, code = 0): Promise<string> {
  runner.send({ cwd, args: words.split(' ') });
  const [{ status, stderr, stdout }] = await Promise.race([once(runner, 'message'), exited]);
  expect({ status, stderr }).toEqual({ status: code, stderr: code === 0 ? '' : stderr });
  return stdout + stderr;
}

it('issues and renews certificates with their names, and overwrites nothing unasked', async () => {
  await cashe('cert create-ca');
  await cashe('cert issue node/a a.example 10.0.0.1 fd00::1 ::1');
  await cashe('cert issue client/shop --days=10');
  const keys = () => ['ca.key', 'client/shop.key', 'hosts/a/node.key'].map(read);
  const before = keys();
  expect(await cashe('cert create-ca', 2)).toContain('already has a CA');
  expect(await cashe('cert issue client/shop', 2)).toContain('cashe cert renew client/shop');
  expect(await cashe('cert issue client/../ca', 2)).toContain('is not node/ID');
  for (const words of ['', ' --add-host=lb.example', ' node/a --all']) {
    expect(await cashe(`cert renew${words}`, 2)).toContain('either name principals or pass --all');
  }
  await cashe('cert renew node/a --add-host=lb.example');
  expect(keys().map((key, at) => key === before[at])).toEqual([true, true, false]);
  for (const name of [
    'hostname a.example',
    'hostname lb.example',
    'ip 10.0.0.1',
    'ip fd00::1',
    'ip ::1',
  ]) {
    verify('hosts/a/node', `-purpose sslserver -verify_${name}`);
  }
  verify('client/shop', '-purpose sslclient');
  expect(() => verify('client/shop', '-purpose sslserver')).toThrow();
  expect(await cashe('cert list')).toMatch(/^node\/a +\S+ +364 .*^client\/shop +\S+ +9 /ms);
});

it('manages certificates for tls.identities, and warns of those that they reject', async () => {
  await init('a.example');
  const rules = ['node/a.example=cn:db', 'admin/ops=uri:spiffe://corp/ops'];
  const config = read('cashe.yaml');
  const setRules = () =>
    writeFileSync(
      join(cwd, 'cluster/cashe.yaml'),
      config.replace('tls:\n', `tls:\n  identities: ${JSON.stringify(rules)}\n`),
    );
  setRules();
  expect(await init('')).toMatch(/node\.crt does not work .*\n.*ops\.crt does not work/);
  const own = {
    'hosts/a.example/node': ['/O=corp/CN=db', 'DNS:a.example'],
    'admin/ops': ['/', 'critical,URI:spiffe://corp/ops'],
  };
  for (const [name, [subject, names]] of Object.entries(own)) {
    sh(`cd cluster; openssl req -x509 -newkey ed25519 -nodes -CA ca.crt -CAkey ca.key \
      -subj ${subject} -addext subjectAltName=${names} -keyout ${name}.key -out ${name}.crt`);
  }
  expect(await init('')).not.toContain('does not work');
  expect(await cashe('cert list')).toMatch(/^node\/a\.example .*^admin\/ops /ms);

  const names = () =>
    Object.keys(own).map((name) =>
      sh(`openssl x509 -noout -subject -ext subjectAltName -in cluster/${name}.crt`),
    );
  const before = names();
  expect(await cashe('cert renew --all')).toMatch(/^renewed node.*\nrenewed admin.*\nInstall/);
  for (const step of ['start', 'switch', 'finish']) await cashe(`cert rotate-ca ${step}`);
  for (const name of Object.keys(own)) verify(name);
  expect(names()).toEqual(before);

  rules.push(/the rule "(.*)" would accept it/.exec(await cashe('cert issue client/shop'))[1]);
  setRules();
  expect(await cashe('cert renew client/shop')).not.toContain('Warning');
});

it("replaces neither another issuer's certificate nor a copy of the CA unasked", async () => {
  await cashe('cert create-ca');
  await cashe('cert issue client/shop');
  sh(`openssl req -x509 -newkey ed25519 -nodes -subj /CN=corp -keyout corp.key -out corp.crt
    openssl req -x509 -newkey ed25519 -nodes -CA corp.crt -CAkey corp.key -subj /CN=partner \
      -keyout cluster/client/partner.key -out cluster/client/partner.crt
    cp cluster/ca.crt cluster/client/cashe-ca.crt`);
  const files = () => ['client/partner.crt', 'client/partner.key', 'client/cashe-ca.crt'].map(read);
  const before = files();
  expect(await cashe('cert renew --all')).toMatch(/^renewed client\/shop.*\nInstall/);
  for (const step of ['start', 'switch', 'finish']) await cashe(`cert rotate-ca ${step}`);
  expect(files()).toEqual(before);
  await cashe('cert renew client/partner');
  verify('client/partner');
});

it.each(['rsa:2048', 'ec -pkeyopt ec_paramgen_curve:P-384', 'ed25519'])(
  "signs with the operator's own CA, and not beyond its end: %s",
  async (key) => {
    sh(`mkdir cluster; openssl req -x509 -newkey ${key} -nodes -days 30 -utf8 \
      -subj '/C=DE/O=Müller, Inc./CN=Own' -addext keyUsage=critical,keyCertSign \
      -keyout cluster/ca.key -out cluster/ca.crt`);
    expect(await cashe('cert issue admin/me')).toContain('expire with their CA');
    verify('admin/me');
    const end = (name: string) => sh(`openssl x509 -noout -enddate -in cluster/${name}.crt`);
    expect(end('admin/me')).toBe(end('ca'));
  },
);

it('gives all nodes the names that a gRPC client may check, also an added node', async () => {
  expect(await init('a=a.example b=10.0.0.2')).not.toContain('share no name');
  await cashe('cert renew --all --add-host=lb.example');
  await init('c=c.example');
  const hosts = ['localhost', 'a.example', 'lb.example'].map((name) => `hostname ${name}`);
  for (const id of ['a', 'b', 'c']) {
    for (const name of [...hosts, 'ip 10.0.0.2']) verify(`hosts/${id}/node`, `-verify_${name}`);
  }
});

it('says how to give a shared name to certificates that have none', async () => {
  await cashe('cert create-ca');
  for (const id of ['a', 'b']) await cashe(`cert issue node/${id}`);
  const [, command] = /share no name.*run: cashe (.*)/.exec(await init('a b')) ?? [];
  await cashe(command);
  for (const id of ['a', 'b']) verify(`hosts/${id}/node`, '-verify_hostname localhost');
  expect(await init('')).not.toContain('share no name');
});

it.each([
  ['is missing', 'rm cluster/ca.key'],
  [
    'has a passphrase',
    'openssl pkey -in cluster/ca.key -aes128 -passout pass:secret -out k; mv k cluster/ca.key',
  ],
])("suggests no renewal if the CA's key %s", async (_, change) => {
  await cashe('cert create-ca');
  for (const name of ['node/a', 'node/b', 'admin/ops']) await cashe(`cert issue ${name}`);
  sh(change);
  const output = await init('a b');
  expect(output).toMatch(/share no name.*have their issuer/);
  expect(output + (await cashe('cert issue node/a', 2))).not.toContain('cert renew');
});

it("adds no name that the constraints of the operator's CA forbid", async () => {
  sh(`mkdir cluster; openssl req -x509 -newkey ed25519 -nodes -days 999 -subj /CN=Own \
    -addext keyUsage=critical,keyCertSign -addext 'nameConstraints=permitted;DNS:.example' \
    -keyout cluster/ca.key -out cluster/ca.crt`);
  await init('a.example b.example');
  verify('hosts/b.example/node', '-verify_hostname a.example');
});

it('says so if the CA ends before the certificates that init issues', async () => {
  expect(await init('a')).not.toContain('Warning');
  expect(await init('b --days=3650')).toContain('expire with their CA');
});

it('rejects a node.env that systemd would read differently', async () => {
  await init('a');
  const initWith = (line: string, code: number): Promise<string> => {
    writeFileSync(join(cwd, 'cluster/hosts/a/node.env'), `CASHE_NODE_ID=a\r\n${line}\r\n`);
    return init('', code);
  };
  expect(await initWith('export CASHE_NODE_DATA_DIR=/mnt/a', 2)).toContain(
    'line 2: remove "export"',
  );
  expect(await initWith('CASHE_NODE_DATA_DIR=/mnt/a # SSD', 2)).toContain(
    'line 2: give the comment',
  );
  expect(await initWith('NOTE=rack#2', 2)).toContain('in quotes');
  await initWith('NOTE="rack #2"', 0);
  expect(read('hosts/a/node.env')).toBe('CASHE_NODE_ID=a\nNOTE="rack #2"\n');
});

it('prepares the data directory that the node uses, and names a misspelled option', async () => {
  await init('a');
  sh(`printf '  \nCASHE_NODE_DATA_DIR=/mnt/a\nNODE_ZONE=z\n' >>cluster/hosts/a/node.env`);
  expect(await init('')).toMatch(/a\/node.env: NODE_ZONE.*CASHE_NODE_ZONE/);
  expect(read('hosts/a/install.env')).toContain('DATA_DIR=/mnt/a\n');
});

it('says that a mistyped host is still needed, and how to correct it', async () => {
  await init('a typo');
  expect(await init('a b')).toMatch(
    /including typo.\n.*delete cluster\/hosts and cluster\/cashe.yaml/,
  );
  sh('rm -r cluster/hosts/typo');
  expect(await init('')).toContain('including typo');
  sh('rm -r cluster/hosts cluster/cashe.yaml');
  expect((await init('a b')) + read('cashe.yaml')).not.toMatch(/typo|Note/);
});

it('puts every form of an IPv6 address into a certificate, and keeps it in a renewal', async () => {
  const dotted = ['2001:db8::10.1.2.3', '::ffff:10.1.2.3', '::1.2.3.4', '1:2:3:4:5:6:7.8.9.0'];
  const addresses = [...dotted, 'FD00::', '1::3:4:5:6:7:8', '1:0:0:4::8', '0001:0:3:0:5:0:7:0'];
  await cashe('cert create-ca');
  for (const words of [`issue node/a ${addresses.join(' ')}`, 'renew --all']) {
    await cashe(`cert ${words}`);
    for (const address of addresses) verify('hosts/a/node', `-verify_ip ${address}`);
  }
});

it('rotates the CA so that the files of consecutive steps trust each other', async () => {
  await init('a');
  const oldKey = read('ca.key');
  sh('cp -r cluster/hosts/a first');
  for (const [step, wrong] of [
    ['start', 'switch'],
    ['switch', 'finish'],
    ['finish', 'start'],
  ]) {
    expect(await cashe(`cert rotate-ca ${wrong}`, 2)).toContain(`rotate-ca ${step}`);
    sh('cp -r cluster/hosts/a/. before');
    expect((await cashe(`cert rotate-ca ${step}`)).includes('Restart')).toBe(step !== 'finish');
    verify('hosts/a/node', '', 'before/ca.crt');
    verify('../before/node', '', 'cluster/hosts/a/ca.crt');
  }
  verify('admin/ops', '', 'cluster/prometheus/ca.crt');
  expect(() => verify('../first/node')).toThrow();
  expect(sh('cat cluster/retired/*.key')).toBe(oldKey);
});

it('finishes a rotation only with a revocation list from the new CA', async () => {
  const writeList = () =>
    sh(`cd cluster; touch revoked.txt
      printf '[ca]\ndefault_ca=c\n[c]\ndatabase=revoked.txt\ndefault_md=sha256\n' >ca.cnf
      openssl ca -config ca.cnf -cert ca.crt -keyfile ca.key -gencrl -crldays 1 -out ca.crl`);
  await init('a');
  writeList();
  await cashe('cert rotate-ca start');
  await cashe('cert rotate-ca switch');
  expect(await cashe('cert rotate-ca finish', 2)).toContain('write it again with the new CA');
  writeList();
  await cashe('cert rotate-ca finish');
  verify('hosts/a/node', '-crl_check -CRLfile cluster/hosts/a/ca.crl', 'cluster/hosts/a/ca.crt');
});

it('makes an existing directory private, or warns if it has unrelated files', async () => {
  sh('mkdir -m 755 cluster site; touch site/index.html');
  expect(await init('a')).not.toContain('chmod');
  expect(await init('a --dir=site')).toContain('chmod 700 site');
  const modes = ['cluster', 'site'].map((name) => statSync(join(cwd, name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o755]);
});

it("does not replace the operator's own Prometheus configuration", async () => {
  sh('mkdir -p site/prometheus; echo mine > site/prometheus/prometheus.yml');
  expect(await init('a --dir=site', 2)).toContain('prometheus.yml would be replaced');
  expect(readdirSync(join(cwd, 'site'))).toEqual(['prometheus']);
});

it("keeps secrets private, and the operator's edits when it adds or replaces a host", async () => {
  await init('a b=10.0.0.2');
  sh('echo CASHE_NODE_ZONE=z >>cluster/hosts/a/node.env; sed -i s/9464/9000/ cluster/cashe.yaml');
  const kept = () => ['ca.key', 'backup.token', 'cashe.yaml', 'hosts/a/node.key'].map(read);
  const before = kept();
  await init('a c=fd00::3 --join=b');
  expect(kept()).toEqual(before);
  expect(read('hosts/a/node.env')).toMatch(/ZONE=z\n.*JOIN_ADDR=10.0.0.2:3000/);
  expect(read('hosts/c/cashe.yaml')).toBe(read('cashe.yaml'));
  expect(read('prometheus/prometheus.yml')).toContain('"[fd00::3]:9000"');
  for (const name of readdirSync(join(cwd, 'cluster'), { recursive: true, encoding: 'utf8' })) {
    const forbidden = /\.crt$|(systemd|prometheus)\//.test(name) ? 0o022 : 0o077;
    expect([name, statSync(join(cwd, 'cluster', name)).mode & forbidden]).toEqual([name, 0]);
  }
  sh('rm -r cluster/hosts/a cluster/hosts/b');
  expect(await init('d')).toContain('c takes the daily backups');
  expect(read('hosts/d/node.env')).toContain('JOIN_ADDR=[fd00::3]:3000');
  sh(': >cluster/ca.crt');
  expect(await init('e', 2)).toContain('ca.crt is empty');
  sh('rm cluster/ca.*');
  expect(await init('e', 2)).toContain('would not trust a new CA');
});

it.each([
  ['', 'has no hosts yet'],
  ['a A', 'two hosts'],
  ['fd00::1 fd00:0:0::01', 'two hosts'],
  ['a=10.0.0.1 b=::ffff:a00:1', 'two hosts'],
  ['root@a', 'without a user or port'],
  ['../b=a', 'is not node/ID'],
  ['a --memory-bytes=lots', 'lots'],
  ['a --data-dir=/home/cashe', 'cannot keep its data'],
  ['a --rest-port=3000', 'already listens there'],
  ['a --backup-host=b', 'the choices are: a'],
])('writes nothing for cashe init %s', async (words, reason) => {
  expect(await init(words, 2)).toContain(reason);
  expect(existsSync(join(cwd, 'cluster'))).toBe(false);
});

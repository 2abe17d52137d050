// Clusters run with certificates that were not made for Cashe. Needs openssl, cfssl and grpcurl.
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { MemberRole } from '@cashe/proto';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ByHand } from '../processes/support/by-hand.js';
import { ExampleCluster, repository } from './support/example-cluster.js';

const ids = ['n0', 'n1', 'n2'];
const patient = { timeoutMs: 100_000, connectTimeoutMs: 100_000 };
let hand: ByHand;

const at = (file: string): string => join(hand.directory, 'certs', file);
const filesOf = (name: string) => ({
  ca: at('ca-cert.pem'),
  cert: at(`${name}-cert.pem`),
  key: at(`${name}-key.pem`),
});
const flagsOf = (name: string): string[] =>
  Object.entries(filesOf(name)).map(([part, file]) => `--tls-${part}=${file}`);

function run(command: string, input?: string): string {
  const [program = '', ...args] = command.split(/\s+/);
  return execFileSync(program, args, { cwd: at('.'), input, encoding: 'utf8', stdio: 'pipe' });
}

const EC = 'ec -pkeyopt ec_paramgen_curve:P-256';

function openssl(name: string, subject: string, names: string, keyType = EC): void {
  writeFileSync(at('names.cnf'), `subjectAltName=${subject === '/' ? 'critical,' : ''}${names}`);
  const request = run(
    `openssl req -nodes -subj ${subject} -newkey ${keyType} -keyout ${name}-key.pem`,
  );
  run(
    `openssl x509 -req -extfile names.cnf -CA ca-cert.pem -CAkey ca-key.pem -out ${name}-cert.pem`,
    request,
  );
}

function cfssl(name: string, CN: string): void {
  const request = JSON.stringify({ CN, hosts: [CN, 'cache.test'] });
  const { cert, key } = JSON.parse(
    run('cfssl gencert -ca ca-cert.pem -ca-key ca-key.pem -', request),
  );
  writeFileSync(filesOf(name).key, key);
  writeFileSync(filesOf(name).cert, cert);
}

beforeEach(async () => {
  hand = await ByHand.plan(...ids);
  mkdirSync(at('.'));
  run(
    `openssl req -x509 -nodes -days 999 -subj /CN=company -newkey ${EC}
      -keyout ca-key.pem -out ca-cert.pem`,
  );
});
afterEach(() => hand.end());

interface Shape {
  readonly title: string;
  readonly rules: readonly string[];
  readonly serverName?: string;
  readonly isShared?: true;
  issue(name: string, group: string): void;
}

const shapes: readonly Shape[] = [
  {
    title: 'DNS names only',
    rules: ['node/<name>=dns:<name>.cache.test', 'admin/ops=dns:ops.staff.test'],
    issue: (name, group) => openssl(name, '/', `DNS:${name}.${group}.test,DNS:${group}.test`),
  },
  {
    title: 'a common name and DNS names, from cfssl',
    rules: ['node/<name>=cn:<name>.cache.test', 'admin/ops=cn:ops.staff.test'],
    issue: (name, group) => cfssl(name, `${name}.${group}.test`),
  },
  {
    title: 'only a URI of another trust domain',
    rules: ['node/<name>=uri:spiffe://corp/cache/<name>', 'admin/ops=uri:spiffe://corp/staff/ops'],
    serverName: 'spiffe://corp/cache/<name>',
    issue: (name, group) => openssl(name, '/O=corp', `URI:spiffe://corp/${group}/${name}`),
  },
  {
    title: 'one certificate for all nodes',
    rules: ['node/*=dns:cache.test', 'admin/ops=cn:ops'],
    isShared: true,
    issue: (name, group) => openssl(name, `/CN=${name}`, `DNS:${group}.test`),
  },
];

it.each(shapes)('nodes join, renew and fail over with $title', async (shape) => {
  const { rules, issue, isShared, serverName = 'cache.test' } = shape;
  const fileOf = (id: string): string => (isShared ? 'all' : id);
  const issueAll = (): void => {
    for (const name of new Set(ids.map(fileOf))) issue(name, 'cache');
    issue('ops', 'staff');
  };
  const flags = (id: string) => [
    ...flagsOf(fileOf(id)),
    ...rules.map((rule) => `--tls-identity=${rule}`),
  ];
  issueAll();
  const first = hand.start('n0', ...flags('n0'));
  await first.serves();
  // The third node joins through a follower, which forwards its principal.
  const nodes = [
    first,
    await hand.join('n1', 'n0', ...flags('n1')),
    await hand.join('n2', 'n1', ...flags('n2')),
  ];
  const tls = { ...filesOf('ops'), serverName };
  await using cashe = await connect({ endpoints: hand.endpoints(...ids), tls, ...patient });
  await waitUntil('three voters', patient.timeoutMs, async () => {
    const { members } = await cashe.admin.listMembers({});
    return members.filter(({ role }) => role === MemberRole.VOTER).length === 3 || undefined;
  });
  await cashe.increment('count', 1);

  issueAll();
  for (const [index, id] of ids.entries()) {
    const { serialNumber } = new X509Certificate(readFileSync(filesOf(fileOf(id)).cert));
    await nodes[index]?.logged('read again', (line) => line['serialNumber'] === serialNumber);
  }

  const leader = await waitUntil(
    'a leader',
    patient.timeoutMs,
    async () => (await cashe.admin.status({})).groups[0]?.leader?.nodeId || undefined,
  );
  await nodes[ids.indexOf(leader)]?.kill();
  await cashe.increment('count', 1);
  // All connections of the restarted node use the renewed certificates.
  await hand.start(leader, ...flags(leader)).serves();

  const { client } = hand.place(leader);
  const cli = hand.run(
    'get',
    'count',
    `--endpoint=${client}`,
    '--timeout=100000',
    `--tls-server-name=${serverName}`,
    ...flagsOf('ops'),
  );
  await cli.exited;
  expect(`${cli.stdout}${cli.log()}`.trim()).toBe('2');
  const check = serverName.includes('://')
    ? '-insecure'
    : `-cacert ca-cert.pem -authority ${serverName}`;
  const grpcurl = (name: string): string =>
    run(
      `grpcurl ${check} -cert ${name}-cert.pem -key ${name}-key.pem
        ${client} cashe.v1.Cluster/Status`,
    );
  expect(JSON.parse(grpcurl('ops')).members).toHaveLength(3);
  issue('mail', 'other');
  expect(() => grpcurl('mail')).toThrow('matches no rule of tls.identities');
});

it("minicache's command lines work with its certificates and the manual's rules", async () => {
  for (const [name, domain] of [
    ['server', 'pcbook'],
    ['client', 'pcclient'],
  ] as const) {
    const subject = `/O=${name}/CN=*.${domain}.com/emailAddress=${name}@example.com`;
    openssl(name, subject, 'DNS:localhost,DNS:cacheserver0,IP:127.0.0.1', 'rsa:2048');
  }
  const manual = readFileSync(join(repository, 'docs/reference/other-caches.md'), 'utf8');
  const rules: string[] = JSON.parse(/CASHE_TLS_IDENTITIES='(.*)'/.exec(manual)?.[1] ?? '');
  const ports = [...(await freePorts(9))];
  const nodes = ids.map((id) => ({
    id,
    host: '127.0.0.1',
    grpc_port: ports.pop(),
    rest_port: ports.pop(),
    raft_port: ports.pop(),
  }));
  const config = join(hand.directory, 'nodes.json');
  writeFileSync(
    config,
    JSON.stringify({ nodes: Object.fromEntries(nodes.map((one) => [one.id, one])) }),
  );
  const cluster = new ExampleCluster(hand.directory);
  try {
    for (const { grpc_port, rest_port } of nodes) {
      const line =
        `-grpc_port ${grpc_port} -rest_port ${rest_port} ` +
        `-enable_https=true -enable_client_auth=true -config nodes.json`;
      cluster.start([...line.split(' '), ...rules.map((rule) => `--tls-identity=${rule}`)]);
    }
    await using cashe = await connect({ config, tls: filesOf('client'), ...patient });
    await cashe.set('k', 'v');
    expect(await cashe.get('k')).toBe('v');
    await expect(cashe.admin.getAccess({})).rejects.toThrow('client/minicache');
  } finally {
    await cluster.stop();
  }
});

// A start that lacks an option never admits more clients than the earlier starts did.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { resolveOptions } from '../../src/config/resolve.js';
import { lostSafeguardError, safeguards, safeguardsAfter } from '../../src/config/safeguards.js';
import { optionKeys, optionSpecs } from '../../src/config/schema.js';
import { startNode } from '../../src/embedding/embedding.js';
import { TestCa, TestPairFiles } from '../support/certificates.js';

const ca = new TestCa();
const directory = mkdtempSync(join(tmpdir(), 'cashe-safeguards-'));
const files = new TestPairFiles(directory, 'n0', ca.cert, ca.node('n0'));
const tls = { cert: files.certFile, key: files.keyFile, ca: files.caFile };
const crl = join(directory, 'ca.crl');
writeFileSync(crl, ca.revocationList([]));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function run(name: string, options: object): Promise<void> {
  const addresses = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
  const dataDir = join(directory, name);
  const node = await startNode({ id: 'n0', dataDir, ...addresses, ...options });
  await node.ready;
  await node.stop();
}

const portless = { tls: { ...tls, clientAuth: 'none' } };
const relaxed = { ...portless, rest: '127.0.0.1:0', redis: '127.0.0.1:0' };

it.each([
  ['tls.cert', { tls }, {}, { insecure: true }, '--insecure'],
  [
    'tls.crl',
    { tls: { ...tls, crl } },
    { tls },
    { tls: { ...tls, crl: 'none' } },
    '--tls-crl=none',
  ],
  [
    'tls.identities',
    { tls: { ...tls, identities: ['node/<name>=uri:spiffe://cashe/node/<name>'] } },
    { tls },
    { tls: { ...tls, identities: ['default'] } },
    '--tls-identity=default',
  ],
  ...[
    ['http.client_auth', 'restClientAuth'],
    ['redis.client_auth', 'redisClientAuth'],
  ].map(([key, name]) => [
    key,
    { ...relaxed, [name]: 'require' },
    relaxed,
    { ...relaxed, [name]: 'none' },
    `${key}: none`,
  ]),
])('gives up %s only if a start says so', async (key: string, on, lacking, off, remedy) => {
  await run(key, on);
  const refusal = new RegExp(`has run with ${key}.*${remedy}`);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
  await run(key, off);
  await run(key, lacking);
  await run(key, on);
  await expect(run(key, lacking)).rejects.toThrow(refusal);
});

it('lets a start lack a port with its client_auth, and still expects it afterwards', async () => {
  await run('ports', { ...relaxed, restClientAuth: 'require', redisClientAuth: 'require' });
  await run('ports', portless);
  await expect(run('ports', relaxed)).rejects.toThrow(
    /http.client_auth \(such as require\), redis.client_auth .*http.client_auth: none.*redis/,
  );
});

/** `flags` override the other values, which are those of the file. */
function resolved({ flags = {}, ...values }: { flags?: object }) {
  const sourceOf = (from: string, all: object) =>
    new Map(
      Object.entries(all).map(([key, value]) => [key, { key, value, from, place: () => ({}) }]),
    );
  const sources = [sourceOf('flag', flags), sourceOf('file', values)];
  return resolveOptions(sources, { terminal: false }).options;
}

/** The error of the last of several starts. */
function refusalOf(...starts: object[]): string | undefined {
  const all = starts.map((values) => resolved(values).safeguards);
  return lostSafeguardError(all.slice(0, -1).reduce(safeguardsAfter, []), all.at(-1));
}

const entry = { id: 'raft0', client: '127.0.0.1:1', raft: '127.0.0.1:2' };
const remote = { id: 'raft0', client: 'a:1', raft: 'a:2', rest: 'a:3' };
const bound = { 'listen.client': '10.0.0.1:1', 'listen.raft': '10.0.0.1:2' };
const everywhere = { 'listen.host': '0.0.0.0' };
const rest = { 'http.rest': ':3' };

it.each([
  ['listen.host', '10.0.0.1', {}, everywhere],
  ['listen.host', '10.0.0.1', { ...bound, 'redis.listen': ':3' }, everywhere],
  ['listen.client', '10.0.0.1:1', {}, everywhere],
  ['listen.client', '10.0.0.1:1', { 'listen.client': ':1' }, everywhere],
  ['redis.listen', '127.0.0.1:5', { 'redis.listen': ':5' }, everywhere],
  ['listen.raft', '10.0.0.1:2', {}, everywhere],
  ['http.rest', '127.0.0.1:3', { 'cluster.genesis': [remote] }, everywhere],
  ['cluster.genesis', [entry], {}, everywhere],
  ['http.metrics', '127.0.0.1:4', rest, { 'http.metrics': ':3' }],
  ['http.metrics', '127.0.0.1:4', { 'http.metrics': ':4' }, everywhere],
  ['http.allowed_hosts', ['cache.example'], rest, { 'http.allowed_hosts': [] }],
])('keeps %s: %j beside %j, on a node that is open to the network', (key, value, others, off) => {
  const secured = { 'tls.cert': tls.cert, 'tls.key': tls.key, 'tls.ca': tls.ca };
  for (const open of [secured, { 'listen.insecure': true }]) {
    const lacking = { ...open, ...others };
    const on = { ...lacking, [key]: value };
    expect(refusalOf(on, on)).toBeUndefined();
    expect(refusalOf(on, lacking)).toContain(` ${key} `);
    // A start without any option is not open to the network, and has no optional port.
    expect(refusalOf(on, {}, lacking)).toContain(` ${key} `);
    expect(refusalOf(on, { ...lacking, ...off }, lacking)).toBeUndefined();
    expect(refusalOf(on, { ...lacking, ...off })).toBeUndefined();
    expect(refusalOf({ ...lacking, ...off }, lacking)).toBeUndefined();
  }
});

it.each([
  ['listen.host', '127.0.0.1', '0.0.0.0'],
  ['redis.listen', '127.0.0.1:5', '0.0.0.0:5'],
  ['tls.client_auth', 'require', 'none'],
  ['tls.crl', crl, 'none'],
])("refuses the loss of a flag that hid the file's lax %s", (key, strict, lax) => {
  const file = { 'tls.cert': tls.cert, 'tls.key': tls.key, 'tls.ca': tls.ca, [key]: lax };
  const overridden = { ...file, flags: { [key]: strict } };
  expect(refusalOf(overridden, overridden)).toBeUndefined();
  expect(refusalOf(overridden, file)).toContain(`overrode ${key},`);
  expect(refusalOf(overridden, { ...file, flags: { [key]: lax } }, file)).toBeUndefined();
  // Edits of the file are on purpose.
  expect(refusalOf(overridden, { ...file, [key]: strict }, file)).toBeUndefined();
});

it('accepts the loss of an address if no port opens further, and a first start with TLS', () => {
  const open = { 'listen.insecure': true };
  const host = { 'listen.host': '10.0.0.1' };
  expect(refusalOf({ ...open, ...bound }, {})).toBeUndefined();
  expect(refusalOf({ ...open, ...bound }, { ...open, ...host })).toBeUndefined();
  expect(refusalOf({ ...open, ...host }, { ...open, ...bound })).toBeUndefined();
  expect(refusalOf({ ...open, 'http.rest': '10.0.0.1:3' }, open)).toBeUndefined();
  expect(refusalOf({ 'listen.client': '127.0.0.1:1' }, open)).toBeUndefined();
});

it('serves the metrics on the REST port if they have its address', () => {
  expect(resolved({ ...rest, 'http.metrics': ':3' }).http.metrics).toBeUndefined();
  expect(resolved({ 'http.rest': ':0', 'http.metrics': ':0' }).http.metrics).toBeDefined();
});

/** By the reason why their absence admits nobody, the node's own options that are no safeguards. */
const harmless = {
  'the start fails': 'tls.key tls.ca node.id',
  'the node then has other data': 'node.data_dir',
  'the default is the strictest value': `listen.insecure http.compat
    http.trusted_origins node.rejoin cluster.keep_cluster`,
  'only what is logged changes': `access.audit access.audit_file logging.level logging.json
    logging.file logging.error_file logging.file_bytes_max logging.files_max`,
  'they limit how much a client gets, or for how long': `limits.connections_max
    limits.calls_per_connection_max limits.unary_calls_max limits.session_streams_max
    limits.watch_streams_max limits.principals_max limits.stream_batches_max limits.stream_bytes_max
    limits.total_bytes_max limits.output_stall_ms limits.connection_idle_ms limits.call_deadline_ms
    limits.call_deadline_ms_max limits.idempotency_ttl_ms limits.handshakes_in_flight_max
    limits.handshakes_per_second_max limits.handshake_ms_max limits.connection_age_ms
    limits.streams_max limits.connection_bytes_max limits.held_bytes_max`,
  'only replies change': `listen.advertise_client redis.advertise redis.cluster_advertise
    redis.pubsub_counts redis.sentinel_name redis.follower_role redis.cluster_mode redis.outage_mode
    redis.assumed_library redis.cluster_clients node.ignore_idempotency_keys node.cut_off_calls`,
  'clients are not concerned': `node.zone node.memory_bytes node.io_threads node.leave_on_exit
    node.drain_ms listen.advertise_raft cluster.join_addr cluster.groups cluster.wait_for_join
    cluster.peer_wait_ms cluster.max_log_format cluster.peer_routes raft.tick_ms raft.heartbeat_ms
    raft.stickiness_ms raft.election_ms_min raft.election_ms_max raft.election_ms_limit
    raft.slow_sync_ms raft.spare_messages_max raft.proposal_bytes_max raft.tail_bytes_max
    raft.snapshot_bytes raft.follower_log_bytes_max raft.segment_bytes raft.wal_bytes_max`,
};

it('knows of every option whether its absence admits more clients', () => {
  // A replicated option that a start lacks keeps its value.
  const local = optionKeys.filter((key) => !optionSpecs[key].replicated);
  const classified = [
    ...new Set(Object.keys(safeguards).map((name) => name.split(' ')[0])),
    ...Object.values(harmless).join(' ').split(/\s+/),
  ];
  expect(classified.sort()).toEqual(local.sort());
});

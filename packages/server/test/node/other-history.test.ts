// Tests moved, copied and foreign data directories, with real nodes in this process.
import { cpSync, mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { memberAt } from '../../src/node/bootstrap/member-client.js';
import { openRecovery } from '../../src/node/offline/recover.js';
import { startNode } from '../../src/node/start-node.js';
import { defaultTransportLimits } from '../../src/rpc/options.js';
import { resolve } from '../support/config.js';
import { fakeLogger } from '../support/fake-logger.js';
import { until } from '../support/until.js';

const MIB = 1024 * 1024;
const storage = { segmentBytes: 12 * MIB, walBytesMax: 64 * MIB };
const WAIT_MS = 60_000;

let home = '';
let ports = [];
let running = [];

beforeEach(async () => {
  home = mkdtempSync(join(tmpdir(), 'cashe-history-'));
  ports = await freePorts(12);
});
afterEach(async () => {
  await stop(running);
  running = [];
  rmSync(home, { recursive: true, force: true });
});

const client = (place) => `127.0.0.1:${ports[2 * place]}`;
const raft = (place) => `127.0.0.1:${ports[2 * place + 1]}`;
const stop = (nodes) => Promise.all(nodes.map((node) => node.stop()));
const through = (place) => ({ 'cluster.join_addr': client(place) });

async function start(id, place, more = {}, directory = id) {
  const listen = { 'listen.client': client(place), 'listen.raft': raft(place) };
  const { options } = resolve({
    'node.id': id,
    'node.data_dir': join(home, directory),
    'cluster.peer_wait_ms': 0,
    ...listen,
    ...more,
  });
  const log = fakeLogger();
  const node = Object.assign(await startNode(options, log, { storage }), { lines: log.lines });
  running.push(node);
  return node;
}

const logged = (node, pattern) =>
  until(() => node.lines.some((line) => pattern.test(line)), `${pattern}`);

async function withClient(place, run) {
  const cashe = await connect({
    endpoints: [client(place)],
    timeoutMs: WAIT_MS,
    connectTimeoutMs: WAIT_MS,
  });
  try {
    return await run(cashe);
  } finally {
    await cashe.close();
  }
}

function query(place, call) {
  const member = memberAt(client(place), undefined);
  return call(member).finally(() => member.close());
}

const contactOf = (place) => query(place, (member) => member.contact());

const genesis = () => ({
  'cluster.genesis': [0, 1, 2].map((at) => ({ id: `n${at}`, client: client(at), raft: raft(at) })),
});

/** Starts n0, n1 and n2 as initial members and writes one key. */
async function three() {
  const nodes = await Promise.all([0, 1, 2].map((at) => start(`n${at}`, at, genesis())));
  await Promise.all(nodes.map(({ ready }) => ready));
  await withClient(0, (cashe) => cashe.set('k', 'v'));
  return nodes;
}

describe('a cluster whose addresses have all changed', () => {
  it(
    'heals through --leaderaddr and records the new addresses',
    async () => {
      await stop(await three());
      const nodes = [
        await start('n0', 3),
        await start('n1', 4, through(3)),
        await start('n2', 5, through(3)),
      ];
      await Promise.all(
        nodes.map((node) => logged(node, /membership record of this node updated/)),
      );
      expect(await withClient(5, (cashe) => cashe.get('k'))).toBe('v');
    },
    WAIT_MS,
  );
});

describe('a copy of a data directory', () => {
  it(
    'is stopped while the original runs',
    async () => {
      const [first, original, third] = await three();
      await Promise.all([first, third].map((node) => logged(node, /peer connected.*"n1"/)));
      await original.stop();
      cpSync(join(home, 'n1'), join(home, 'copy'), { recursive: true });
      const again = await start('n1', 1, genesis());
      await again.ready;
      const connections = (node) =>
        node.lines.filter((line) => /peer connected.*"n1"/.test(line)).length;
      await until(
        () => [first, third].every((node) => connections(node) >= 2),
        'connections to n1',
      );
      const copy = await start('n1', 3, {}, 'copy');
      const { message } = await copy.closed;
      expect(message).toContain(`DUPLICATE_NODE: node n1 is already running at ${raft(1)}`);
      expect(await withClient(1, (cashe) => cashe.get('k'))).toBe('v');
    },
    WAIT_MS,
  );
});

describe('a first node that has lost its disk', () => {
  it('listens for longer than its peers pause between two calls', () => {
    const { peerWaitMs } = resolve({}).options;
    expect(peerWaitMs).toBeGreaterThanOrEqual(2 * defaultTransportLimits.reconnectDelayMsMax);
  });

  it(
    'never serves while a peer runs, whether it lists no initial member or only itself',
    async () => {
      const first = await start('n0', 0);
      await (await start('n1', 1, through(0))).ready;
      await first.stop();
      const itself = { 'cluster.genesis': genesis()['cluster.genesis'].slice(0, 1) };
      for (const [directory, more] of Object.entries({ unlisted: {}, itself })) {
        const patient = { ...more, 'cluster.peer_wait_ms': 10 * WAIT_MS };
        const emptied = await start('n0', 0, patient, directory);
        expect((await emptied.closed).message).toContain(`--leaderaddr=${client(1)}`);
        expect(emptied.lines.filter((line) => /^info (serving|leadership)/.test(line))).toEqual([]);
        await expect(start('n0', 0, {}, directory)).rejects.toThrow('CLUSTER_MISMATCH');
      }
    },
    WAIT_MS,
  );

  it(
    'bootstraps if no peer calls, and admits the nodes that were waiting for it',
    async () => {
      const joiner = await start('n1', 1, through(0));
      await start('n0', 0, { 'cluster.peer_wait_ms': 300 });
      await joiner.ready;
    },
    WAIT_MS,
  );
});

describe('the former members of a recovered cluster', () => {
  it(
    'form no second cluster when they start empty with their usual commands',
    async () => {
      const nodes = await three();
      const joiner = await start('n3', 3, through(0));
      await joiner.ready;
      const applied = async (place) =>
        (await query(place, (member) => member.places())).appliedIndex;
      await withClient(0, (cashe) => cashe.set('k', 'w'));
      const index = Math.max(...(await Promise.all([0, 1, 2].map(applied))));
      while ((await applied(3)) < index);
      const { clusterId } = await contactOf(3);
      await stop([...nodes, joiner]);
      const { options } = resolve({ 'node.data_dir': join(home, 'n3') });
      const log = { ...options.log, auditFile: join(home, 'audit.log') };
      const scope = { from: [], isLossAccepted: false };
      await (
        await openRecovery({ ...options, log, raft: { ...options.raft, ...storage } }, scope)
      ).run();
      const established = await start('n0', 0, {}, 'established');
      await withClient(0, (cashe) => cashe.set('k', 'own'));
      await established.stop();
      const recovered = await start('n3', 3, through(0));
      await recovered.ready;

      // A second cluster that is an hour old and holds data keeps running and only logs an error,
      // even right after a restart.
      const anHourAgo = new Date(Date.now() - 3_600_000);
      utimesSync(join(home, 'established', 'genesis'), anHourAgo, anHourAgo);
      const restarted = await start('n0', 0, {}, 'established');
      await logged(restarted, /now belongs to a second cluster/);
      const read = withClient(0, (cashe) => cashe.get('k'));
      expect(await Promise.race([restarted.closed, read])).toBe('own');
      await restarted.stop();

      // An empty node that bootstraps a second cluster before the notice arrives is shut down.
      const alone = await start('n0', 0, {}, 'alone');
      expect((await alone.closed).message).toContain(
        `empty data directory with --leaderaddr=${client(3)}`,
      );

      // With a genesis file it waits and then joins. So does a node started with --leaderaddr.
      await (await start('n0', 0, genesis(), 'empty0')).ready;
      await (await start('n1', 1, { ...genesis(), ...through(3) }, 'empty1')).ready;
      for (const place of [0, 1]) expect(await contactOf(place)).toMatchObject({ clusterId });

      const old = await start('n2', 2, genesis());
      expect(await old.closed).toEqual({ kind: 'removed' });
    },
    2 * WAIT_MS,
  );
});

describe('a data directory of another cluster', () => {
  it(
    'is reported when --leaderaddr disagrees or its files are mixed in',
    async () => {
      const [one, other] = [await start('n0', 0), await start('n0', 1, {}, 'other')];
      await Promise.all([one.ready, other.ready]);
      await other.stop();
      await logged(
        await start('n0', 1, through(0), 'other'),
        /^error CLUSTER_MISMATCH: this node's data directory/,
      );
      await stop(running);
      for (const file of ['wal', 'genesis', 'identity', 'node-uid']) {
        cpSync(join(home, 'n0'), join(home, file), { recursive: true });
        rmSync(join(home, file, file), { recursive: true });
        cpSync(join(home, 'other', file), join(home, file, file), { recursive: true });
        const failure = await start('n0', 2, {}, file).then(
          ({ closed }) => closed,
          (error) => error,
        );
        expect(failure.message).toMatch(new RegExp(`mixes files of different nodes: .*"${file}"`));
      }
    },
    WAIT_MS,
  );
});

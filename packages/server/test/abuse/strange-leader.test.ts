// No message from an unknown leader can crash a node, now or at its next start. A real node
// receives an impossibly high term, and an undecodable entry that exactly follows its log.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import { FORMAT_VERSION } from '@cashe/codec';
import {
  AppendEntriesRequest,
  ClusterClient,
  EntryKind,
  type GroupMessage,
  type GroupStatus,
  type StatusResponse,
} from '@cashe/proto';
import { Client, credentials, type ServiceError } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type RunningNode, startNode } from '../../src/index.js';
import { openStream } from '../../src/rpc/service.js';
import { until } from '../rpc/support/nodes.js';
import { responseOf } from '../support/api-fixture.js';
import { fakeLogger } from '../support/fake-logger.js';

const log = fakeLogger();
let directory = '';
let node: RunningNode;
let cashe: Cashe<'string'>;
let outsider: Client;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-stranger-'));
  const ports = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
  node = await startNode({ id: 'one', ...ports, dataDir: directory, log });
  await node.ready;
  cashe = await connect({ endpoints: [node.clientAddress], values: 'string', timeoutMs: 100_000 });
  outsider = new Client(node.raftAddress, credentials.createInsecure());
});
afterEach(async () => {
  outsider.close();
  await cashe.close();
  await node.stop();
  await rm(directory, { recursive: true });
});

async function groupOf(): Promise<{ clusterId: string; group: GroupStatus }> {
  const cluster = new ClusterClient(node.clientAddress, credentials.createInsecure());
  try {
    const status = await responseOf<StatusResponse>((done) => cluster.status({}, done));
    return { clusterId: status.clusterId, group: status.groups[0]! };
  } finally {
    cluster.close();
  }
}

type Kind = GroupMessage['kind'];

/** Sends a message from an unknown replica; resolves with the stream's error if it is ended. */
function say(clusterId: string, term: number, kind: Kind): Promise<ServiceError> {
  const hello = {
    protocolVersions: [2],
    logs: { ends: [], recoveredShards: [] },
    clusterId,
    nodeId: 'n9',
    nodeUid: 'f'.repeat(32),
    settingsHash: 0,
    clientAddress: '',
    raftAddress: '',
    toNodeId: 'one',
    formatVersionMax: FORMAT_VERSION,
  };
  const messages = [{ group: 0, from: 77, to: 1, term, kind }];
  const request = AppendEntriesRequest.fromPartial({ hello, messages });
  const stream = openStream(outsider, 'appendEntries');
  const ended = new Promise<ServiceError>((resolve) => stream.on('error', resolve));
  stream.on('data', () => undefined);
  stream.write(
    Buffer.from(AppendEntriesRequest.encode({ pauseMessages: [], ...request }).finish()),
  );
  return ended;
}

describe('a node that receives messages from an unknown leader', () => {
  it('ignores the maximum term, logs it and keeps serving', async () => {
    await cashe.set('key', 'before');
    const { clusterId } = await groupOf();
    const value = { leaderCommit: 0, commitIndex: 0, readRound: 1, clusterTimeMs: 0 };
    void say(clusterId, Number.MAX_SAFE_INTEGER, { $case: 'heartbeatRequest', value });
    await until(
      () =>
        log.lines.some((line) => line.includes('ignored a message with an implausibly high term')),
      'the warning',
    );
    await cashe.set('key', 'after');
    expect(await cashe.get('key')).toBe('after');
    expect((await groupOf()).group.term).toBe(1);
  });

  it('rejects an undecodable entry and keeps serving', async () => {
    await cashe.set('key', 'before');
    const { clusterId, group } = await groupOf();
    const { lastIndex, term } = group;
    const entry = { term: term + 1, kind: EntryKind.NORMAL, data: Buffer.from('value') };
    const value = {
      prevLogIndex: lastIndex,
      prevLogTerm: term,
      leaderCommit: lastIndex + 1,
      entries: [entry],
      clusterTimeMs: 0,
      traces: [],
    };
    const error = await say(clusterId, term + 1, { $case: 'appendRequest', value });
    expect(error.details).toMatch(/^malformed: entry: tag 118/);
    const reported = log.lines.filter((line) => line.includes(`peer refused: ${error.details}`));
    expect(reported).toHaveLength(1);
    await cashe.set('key', 'after');
    expect(await cashe.get('key')).toBe('after');
  });
});

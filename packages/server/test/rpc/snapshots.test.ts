import { createHash } from 'node:crypto';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { FORMAT_VERSION } from '@cashe/codec';
import type { Scheduler, SnapshotSink, SnapshotSource } from '@cashe/host';
import type { InstallSnapshotRequest } from '@cashe/raft';
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { openUpload } from '../../src/rpc/service.js';
import { encodeChunk, snapshotHead } from '../../src/rpc/snapshot-codec.js';
import {
  type NodeOptions,
  realScheduler,
  type TestNode,
  TestNodes,
  until,
} from './support/nodes.js';

const nodes = new TestNodes();
afterEach(() => nodes.stopAll());

const CHUNK = 256 * 1024;
const MIB = 1024 * 1024;
/** The shutdown grace period, longer than any test's timeout. */
const GRACE_MS = 600_000;

const message: InstallSnapshotRequest = {
  kind: 'installSnapshotRequest',
  from: 1,
  to: 2,
  term: 6,
  clusterTime: 55,
  snapshot: {
    lastIncludedIndex: 900,
    lastIncludedTerm: 5,
    configuration: { voters: [1, 2], votersOutgoing: [], learners: [], replicaIdMax: 2 },
  },
};
const response = {
  kind: 'installSnapshotResponse',
  from: 2,
  to: 1,
  term: 6,
  matchIndex: 900,
} as const;

class MemorySource implements SnapshotSource {
  readonly sizeBytes: number;
  readonly hash = createHash('sha256');
  reads = 0;
  closed = 0;
  /** Which read fails, counting from 1. By default none does. */
  failAt = -1;
  #left: number;

  constructor(sizeBytes: number) {
    this.sizeBytes = sizeBytes;
    this.#left = sizeBytes;
  }

  read(done: (error: Error | undefined, chunk: Uint8Array | undefined) => void): void {
    this.reads++;
    const bytes = Math.min(CHUNK, this.#left);
    this.#left -= bytes;
    const chunk = bytes === 0 ? undefined : new Uint8Array(bytes).fill(this.reads % 256);
    if (chunk !== undefined) this.hash.update(chunk);
    const error = this.reads === this.failAt ? new Error('disk gone') : undefined;
    setImmediate(() => done(error, error === undefined ? chunk : undefined));
  }

  close(): void {
    this.closed++;
  }
}

/** A sink that checks that only one write is in flight at a time. */
class MemorySink implements SnapshotSink {
  readonly hash = createHash('sha256');
  bytes = 0;
  busy = false;
  finished = 0;
  aborted = 0;
  /** When set, calling it completes the write that is being held back. */
  release: (() => void) | undefined;
  hold = false;
  failFinish = false;
  /** How many more looks at `progress` find that it has grown. */
  stepsLeft = 0;
  #progress = 0;

  get progress(): number {
    if (this.stepsLeft === 0) return this.#progress;
    this.stepsLeft--;
    return ++this.#progress;
  }

  write(chunk: Uint8Array, done: (error: Error | undefined) => void): void {
    if (this.busy || this.aborted > 0) throw new Error('a call too many');
    this.busy = true;
    this.hash.update(chunk);
    this.bytes += chunk.length;
    const complete = (): void => {
      this.busy = false;
      done(undefined);
    };
    if (this.hold) this.release = complete;
    else setImmediate(complete);
  }

  finish(done: (error: Error | undefined) => void): void {
    if (this.busy) throw new Error('a call too many');
    this.finished++;
    setImmediate(() => done(this.failFinish ? new Error('bad snapshot') : undefined));
  }

  abort(): void {
    if (this.busy) throw new Error('a call too many');
    this.aborted++;
  }
}

async function pair(
  sink: SnapshotSink | undefined,
  options: NodeOptions = {},
): Promise<[TestNode, TestNode]> {
  const [one, two] = await nodes.startConnected(2, { groups: [3], ...options });
  two!.handler.takeSnapshot = () => sink;
  return [one!, two!];
}

function sendTo(one: TestNode, source: SnapshotSource): boolean[] {
  const results: boolean[] = [];
  one.transport.sendSnapshot(3, message, source, (delivered) => results.push(delivered));
  return results;
}

describe('a snapshot', () => {
  it("of 20 MiB arrives intact, and the replica's response is returned", async () => {
    const sink = new MemorySink();
    const [one, two] = await pair(sink);
    let begun: unknown;
    two.handler.takeSnapshot = (group, head) => {
      begun = { group, head };
      return sink;
    };
    const source = new MemorySource(20 * MIB + 17);
    const results = sendTo(one, source);
    await until(() => sink.finished === 1, 'the end');
    expect(begun).toEqual({ group: 3, head: message });
    expect(sink.hash.digest('hex')).toBe(source.hash.digest('hex'));
    expect(results).toEqual([]);
    two.transport.send(3, response);
    await until(() => results.length === 1, 'the response');
    expect(results).toEqual([true]);
    expect(one.handler.messages).toEqual([{ group: 3, message: response }]);
    expect([source.closed, sink.aborted]).toEqual([1, 0]);
  });

  it('that is empty also arrives', async () => {
    const sink = new MemorySink();
    const [one, two] = await pair(sink);
    const results = sendTo(one, new MemorySource(0));
    await until(() => sink.finished === 1, 'the end');
    two.transport.send(3, response);
    await until(() => results.length === 1, 'the response');
    expect(results).toEqual([true]);
  });

  it('is read no faster than the follower stores it', async () => {
    const sink = new MemorySink();
    sink.hold = true;
    const limits = { windowBytes: MIB };
    const [one, two] = await pair(sink, { limits });
    const source = new MemorySource(64 * MIB);
    const results = sendTo(one, source);
    let reads = -1;
    await until(() => {
      const settled = sink.release !== undefined && source.reads === reads;
      reads = source.reads;
      return settled;
    }, 'the sender to stall');
    // Allow for 1 MiB windows, two 16-chunk stream buffers, 4 chunks of read-ahead and sockets.
    expect(source.reads).toBeLessThan(120);
    sink.hold = false;
    sink.release?.();
    await until(() => sink.finished === 1, 'the end');
    two.transport.send(3, response);
    await until(() => results.length === 1, 'the response');
  });

  it('crosses a link so narrow that a ping waits behind it for many timeouts', async () => {
    // The sender's keepalive makes one check for each slice that the link has carried.
    const [SLICE, CHECK_MS] = [16 * 1024, GRACE_MS / 4];
    const checks = new Set<() => void>();
    const every: Scheduler['every'] = (ms, run) => {
      if (ms !== CHECK_MS) return realScheduler.every(ms, run);
      checks.add(run);
      return { cancel: () => checks.delete(run) };
    };
    const receiverLimits = { keepaliveTimeoutMs: 9, snapshotIdleMsMax: GRACE_MS };
    const two = await nodes.start(2, { groups: [3], limits: receiverLimits, isPaused: () => true });
    const sockets: Socket[] = [];
    let narrow: { from: Socket; to: Socket; responses: number } | undefined;
    const link = createServer({ noDelay: true }, (from) => {
      const to = connect({ port: two.port, host: '127.0.0.1', noDelay: true });
      for (const end of [from, to]) sockets.push(end.on('error', () => undefined));
      to.pipe(from);
      if (sockets.length === 2) return void from.pipe(to);
      const lane = { from, to, responses: 0 };
      to.on('data', () => lane.responses++);
      narrow = lane;
    });
    await new Promise<void>((resolve) => link.listen(0, '127.0.0.1', resolve).unref());
    const one = await nodes.start(1, {
      groups: [3],
      limits: { keepaliveMs: GRACE_MS, keepaliveTimeoutMs: 1.5 * GRACE_MS },
      scheduler: { ...realScheduler, every },
      peerRoutes: new Map([['n2', `127.0.0.1:${(link.address() as AddressInfo).port}`]]),
    });
    const sink = new MemorySink();
    two.handler.takeSnapshot = () => sink;
    two.transport.setPeers([one.identity]);
    one.transport.setPeers([two.identity]);
    await until(() => one.handler.connected.length > 0, 'the connection');
    checks.clear();
    const results = sendTo(one, new MemorySource(MIB));
    for (let carried = 0; sink.finished === 0 && results.length === 0; ) {
      await new Promise(setImmediate);
      const slice = narrow?.from.read(Math.min(SLICE, narrow.from.readableLength));
      if (narrow === undefined || !slice) continue;
      const { responses, to } = narrow;
      to.write(slice);
      carried += slice.length;
      if (carried < SLICE) continue;
      carried = 0;
      await until(() => narrow?.responses !== responses, 'a sign of life');
      for (const check of checks) check();
    }
    two.transport.send(3, response);
    await until(() => results.length === 1, 'the response');
    expect([results, sink.bytes]).toEqual([[true], MIB]);
    for (const socket of sockets) socket.destroy();
    link.close();
  });

  it('whose sender disappears is aborted after the write in flight', async () => {
    const sink = new MemorySink();
    sink.hold = true;
    const [one] = await pair(sink);
    const source = new MemorySource(20 * MIB);
    const results = sendTo(one, source);
    await until(() => sink.release !== undefined, 'the first write');
    await one.transport.stop(0);
    expect(results).toEqual([false]);
    await until(() => source.closed === 1, 'the source to be closed');
    expect(sink.aborted).toBe(0);
    await until(() => {
      sink.release?.();
      return sink.aborted === 1;
    }, 'the abort');
  });

  it('that the host declines is rejected', async () => {
    const [one] = await pair(undefined);
    const source = new MemorySource(MIB);
    const results = sendTo(one, source);
    await until(() => results.length === 1, 'the rejection');
    expect(results).toEqual([false]);
    await until(() => source.closed === 1, 'the source to be closed');
    expect(one.logger.lines.some((line) => line.includes('cannot accept a snapshot'))).toBe(true);
  });

  it('that cannot be read or stored is not delivered', async () => {
    const sink = new MemorySink();
    const [one] = await pair(sink);
    const broken = new MemorySource(4 * MIB);
    broken.failAt = 3;
    const results = sendTo(one, broken);
    await until(() => results.length === 1 && sink.aborted === 1, 'the failure');
    expect(results).toEqual([false]);
    const other = new MemorySink();
    other.failFinish = true;
    const [three, four] = await pair(other).then(([a, b]) => [a, b] as const);
    const again = sendTo(three, new MemorySource(MIB));
    await until(() => again.length === 1, 'the failure');
    expect(again).toEqual([false]);
    expect(other.aborted).toBe(0); // `finish` already closed the sink.
    expect(four.handler.messages).toEqual([]);
  });

  it('without progress is aborted on both sides', async () => {
    const sink = new MemorySink();
    sink.hold = true;
    const [one] = await pair(sink, { limits: { snapshotIdleMsMax: 40 } });
    const results = sendTo(one, new MemorySource(64 * MIB));
    await until(() => results.length === 1, 'the sender to give up');
    expect(results).toEqual([false]);
    await until(() => {
      sink.release?.();
      return sink.aborted === 1;
    }, 'the receiver to give up');
  });

  it('may take any time to restore, as long as that makes progress', async () => {
    const sink = new MemorySink();
    sink.stepsLeft = 3;
    const limits = { snapshotIdleMsMax: 2_000, snapshotFinishMsMax: 1 };
    const [one] = await pair(sink, { limits });
    const results = sendTo(one, new MemorySource(10));
    await until(() => results.length === 1, 'the receiver to give up');
    expect([results, sink.finished, sink.stepsLeft]).toEqual([[false], 1, 0]);
  });

  it.each(['sender', 'receiver'])('that stalls does not block shutdown of the %s', async (who) => {
    const sink = new MemorySink();
    sink.hold = true;
    // Disable the idle and keepalive timeouts, so that only the shutdown can end the transfer.
    const limits = { snapshotIdleMsMax: GRACE_MS, keepaliveMs: GRACE_MS };
    const [one, two] = await pair(sink, { limits });
    const results = sendTo(one, new MemorySource(20 * MIB));
    await until(() => sink.release !== undefined, 'the first write');
    let hasStopped = false;
    void (who === 'sender' ? one : two).transport.stop(GRACE_MS).then(() => {
      hasStopped = true;
    });
    await until(() => hasStopped, 'the shutdown');
    await until(() => results.length === 1, 'the sender to give up');
    expect(results).toEqual([false]);
  });

  it('above the limit of concurrent transfers is rejected', async () => {
    const sink = new MemorySink();
    sink.hold = true;
    const [one] = await pair(sink, { limits: { snapshotsIncomingMax: 1 } });
    const first = sendTo(one, new MemorySource(MIB));
    await until(() => sink.release !== undefined, 'the first transfer');
    const second = sendTo(one, new MemorySource(MIB));
    await until(() => second.length === 1, 'the rejection');
    expect([first, second]).toEqual([[], [false]]);
  });
});

describe('invalid chunks', () => {
  /** Uploads these chunks and returns the call's error, if any. */
  async function upload(node: TestNode, chunks: readonly Buffer[]): Promise<ServiceError | null> {
    const client = new Client(`127.0.0.1:${node.port}`, credentials.createInsecure());
    const error = await new Promise<ServiceError | null>((resolve) => {
      const stream = openUpload(client, resolve);
      stream.on('error', () => undefined);
      for (const chunk of chunks) stream.write(chunk);
      stream.end();
    });
    client.close();
    return error;
  }
  const hello = {
    protocolVersions: [2],
    logs: { ends: [], recoveredShards: [] },
    clusterId: 'c1',
    nodeId: 'n1',
    nodeUid: 'uid-1',
    settingsHash: 0,
    clientAddress: '',
    raftAddress: '',
    toNodeId: 'n2',
    formatVersionMax: FORMAT_VERSION,
    roomBytes: 0,
  };
  const head = snapshotHead(hello, 3, message, 8);
  const four = Uint8Array.of(1, 2, 3, 4);
  const good = encodeChunk(head, 0, four, false);
  const flipped = Buffer.from(encodeChunk(undefined, 4, four, true));
  flipped[flipped.indexOf(Buffer.from(four)) + 1]! ^= 1;
  const foreign = snapshotHead({ ...hello, nodeUid: 'uid-3' }, 3, message, 8);

  it.each([
    ['a CRC that does not match', [good, flipped], status.INVALID_ARGUMENT],
    ['a gap', [good, encodeChunk(undefined, 6, four, true)], status.INVALID_ARGUMENT],
    ['more than announced', [good, encodeChunk(undefined, 4, new Uint8Array(9), true)], 3],
    ['less than announced', [encodeChunk(head, 0, four, true)], status.INVALID_ARGUMENT],
    ['an end before the last chunk', [good], status.INVALID_ARGUMENT],
    ['no head', [encodeChunk(undefined, 0, four, false)], status.INVALID_ARGUMENT],
    ['garbage', [Buffer.from([0xff, 0xff])], status.INVALID_ARGUMENT],
    ['a chunk above the limit', [encodeChunk(head, 0, new Uint8Array(CHUNK + 1), false)], 3],
    [
      'a replica of another node',
      [encodeChunk(foreign, 0, four, false)],
      status.FAILED_PRECONDITION,
    ],
  ])('end the transfer: %s', async (name, chunks, code) => {
    const [, two] = await pair(undefined);
    const sinks: MemorySink[] = [];
    two.handler.takeSnapshot = () => {
      const sink = new MemorySink();
      sinks.push(sink);
      return sink;
    };
    const error = await upload(two, chunks);
    expect(error?.code).toBe(code);
    // These are rejected before a sink is opened.
    const isEarly = /^(no head|garbage|a chunk above|a replica of)/.test(name);
    expect(sinks).toHaveLength(isEarly ? 0 : 1);
    await until(() => sinks.every((sink) => sink.aborted === 1), 'the sink to be aborted');
    expect(sinks.every((sink) => sink.finished === 0)).toBe(true);
  });
});

/** Quota scenarios for a node's ports: a greedy caller fills a limit, then an honest one calls. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp, Socket } from 'node:net';
import { Code, type Op, Outcome, opFor, type SessionResponse } from '@cashe/codec';
import { type ForwardedCall, Quotas } from '@cashe/host';
import { HealthClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { expect } from '@jest/globals';
import { defaultGrpcLimits } from '../../../src/config/grpc-limits.js';
import { createProxySessions } from '../../../src/frontends/shared/proxy-sessions.js';
import { Handshakes } from '../../../src/net/handshakes.js';
import { RestFixture } from '../../frontends/rest/support/rest-fixture.js';
import { TestNodes, until as untilTrue } from '../../rpc/support/nodes.js';
import { Messages, until } from '../../support/api-fixture.js';
import { originOf } from '../../support/origins.js';
import { SessionClient, setOps } from '../../support/session-client.js';
import { type Attacker, enhanceYourCalm, frameType, grpcMessage } from './attacker.js';
import { AttackedPort, methods } from './port.js';

const BOUND = 400;
const KIB = 1024;
const TIMES = [1, 2, 3];
const odd = (index: number): number => 2 * index + 1;

/** Decreasing chunk sizes: large chunks fill most of a byte limit and smaller ones the rest. */
const chunks = (bytes: number): readonly number[] =>
  bytes < 1 ? [0, 0] : [bytes, bytes, ...chunks(Math.floor(bytes / 2))];

/** A GetRequest for the key `a`. */
const getRequest = grpcMessage(Buffer.from([0x0a, 1, 0x61]));

/** Makes one Get on a new connection from the local address `from`. */
async function get(port: AttackedPort, from = '127.0.0.1'): Promise<string> {
  const session: ClientHttp2Session = connectHttp2(`http://${port.fixture.address}`, {
    createConnection: () =>
      connectTcp({ host: '127.0.0.1', port: port.fixture.port, localAddress: from }),
  });
  try {
    return await new Promise<string>((resolve) => {
      session.on('error', (error) => resolve(error.message));
      session.on('close', () => resolve('closed'));
      const headers = {
        ':method': 'POST',
        ':path': methods.get,
        'content-type': 'application/grpc',
      };
      const stream = session.request(headers);
      stream.on('error', (error) => resolve(error.message));
      for (const event of ['response', 'trailers'] as const) {
        stream.on(event, (found: Record<string, unknown>) => {
          if (found['grpc-status'] !== undefined) resolve(String(found['grpc-status']));
        });
      }
      stream.resume();
      stream.end(getRequest);
    });
  } finally {
    session.destroy();
  }
}

async function expectServed(port: AttackedPort, from?: string): Promise<void> {
  for (const _ of TIMES) expect(await get(port, from)).toBe('0');
}

const rejectedCount = (attacker: Attacker): number =>
  [...attacker.resets().values()].filter((code) => code === enhanceYourCalm).length;

type Walk = (port: AttackedPort) => Promise<void>;

async function attacked(
  traffic: Parameters<typeof AttackedPort.start>[0],
  limits: Parameters<typeof AttackedPort.start>[1],
  walk: Walk,
): Promise<void> {
  const port = await AttackedPort.start(traffic, limits);
  try {
    await walk(port);
  } finally {
    port.close();
  }
}

export function connections(): Promise<void> {
  return attacked({}, { connectionsMax: 40 }, async (port) => {
    const attackers = await Promise.all(Array.from({ length: 60 }, () => port.attacker()));
    await until(() => attackers.some(({ isClosed }) => isClosed));
    await expectServed(port, '127.0.0.2');
  });
}

export function portStreams(): Promise<void> {
  return attacked({ streamsMax: BOUND, refusalsPerConnectionMax: BOUND }, {}, async (port) => {
    const attacker = await port.attacker();
    for (let index = 0; index < BOUND; index += 1) attacker.open(odd(index), methods.get);
    await until(() => rejectedCount(attacker) > 0);
    await expectServed(port);
  });
}

export function portBytes(): Promise<void> {
  return attacked({ totalBytesMax: BOUND * KIB }, {}, async (port) => {
    const attacker = await port.attacker();
    const sizes = [...new Array<number>(45).fill(10 * KIB), ...chunks(10 * KIB), 10 * KIB];
    for (const [index, size] of sizes.entries()) {
      attacker.open(odd(index), methods.set);
      attacker.data(odd(index), grpcMessage(Buffer.alloc(size), 8_000 * KIB));
    }
    await until(() => attacker.resets().has(odd(sizes.length - 1)));
    await expectServed(port);
  });
}

export function unaryCalls(): Promise<void> {
  return attacked({}, { unaryCallsMax: BOUND }, async (port) => {
    const { dispatcher } = port.fixture;
    const origin = originOf('client/greedy');
    const call = { verb: 'get', origin, leftMs: undefined, traceparent: undefined } as const;
    const onCancelled = (): void => undefined;
    let served: Promise<unknown> | undefined;
    for (let before = -1; before < dispatcher.openCount; ) {
      before = dispatcher.openCount;
      served = dispatcher.serve('unary', { ...call, onCancelled }, () => new Promise(() => {}));
    }
    await expect(served).rejects.toThrow('your quota');
    await expectServed(port);
  });
}

export function callBytes(): Promise<void> {
  return attacked({}, {}, async (port) => {
    const { calls } = port.fixture;
    const limits = defaultGrpcLimits;
    const load = new Quotas('opBytes', () => limits.totalBytesMax);
    const sessions = createProxySessions({ calls, limits, load });
    const options = {
      deadlineMs: performance.now() + 30_000,
      isStale: false,
      onCancelled: () => undefined,
    };
    const run = (port: number, op: Op) =>
      sessions.run({ principal: 'anonymous', address: `192.0.2.1:${port}` }, [op], options);
    calls.hold();
    const greedy: Promise<unknown>[] = [];
    for (const size of chunks(KIB * KIB)) {
      const large = opFor.set('a', new Uint8Array(size), 0, false);
      expect(() => {
        while (greedy.length < 1_000) greedy.push(run(1, large));
      }).toThrow(/your quota/);
    }
    const honest = TIMES.map(() => run(2, opFor.get('b')));
    calls.release();
    for (const outcomes of await Promise.all(honest)) {
      expect(outcomes).toMatchObject([{ kind: 'read' }]);
    }
    await Promise.all(greedy);
    await sessions.close();
  });
}

export function sessionStreams(): Promise<void> {
  return attacked({}, { sessionStreamsMax: BOUND, helloMs: 60_000 }, async (port) => {
    const attacker = await port.attacker();
    for (let index = 0; index <= BOUND; index += 1) attacker.open(odd(index), methods.session);
    await until(() => attacker.frames.some(({ type }) => type === frameType.headers));
    for (const _ of TIMES) await new SessionClient(port.fixture).greet();
  });
}

/**
 * Tests the watch quota on one gRPC stream type, since all share a guard class, and on REST, which
 * has its own quota.
 */
export async function watchStreams(): Promise<void> {
  await grpcWatches();
  await withRest({ watchesMax: 20 }, async (rest) => {
    const watch = 'GET /v1/watch?prefix=a HTTP/1.1\r\nHost: x\r\n\r\n';
    rest.calls.hold();
    rest.principal = 'client/greedy';
    const greedy = await Promise.all(Array.from({ length: 30 }, () => rest.connect()));
    for (const connection of greedy) connection.send(watch);
    await until(() => rest.credentials.length === greedy.length);
    await Promise.race(greedy.map((connection) => connection.responses(1)));
    rest.principal = 'client/honest';
    (await rest.connect()).send(watch);
    await until(() => rest.calls.principals.has('client/honest'));
  });
}

function grpcWatches(): Promise<void> {
  return attacked({}, { watchStreamsMax: BOUND }, async (port) => {
    const greedy = port.fixture.health();
    const watches = Array.from({ length: BOUND }, () => greedy.watch({ service: '' }));
    const failed = watches.map((watch) => new Messages(watch).failure());
    await Promise.race(failed);
    for (const _ of TIMES) {
      const client = new HealthClient(port.fixture.address, credentials.createInsecure(), {
        'grpc.use_local_subchannel_pool': 1,
      });
      const watch = port.fixture.track(client).watch({ service: '' });
      expect(await new Messages(watch).next()).toEqual({ status: 1 });
    }
  });
}

export function opBytes(): Promise<void> {
  return attacked({}, { totalBytesMax: BOUND * KIB }, async (port) => {
    const [greedy, honest] = [new SessionClient(port.fixture), new SessionClient(port.fixture)];
    await greedy.greet();
    await honest.greet();
    port.fixture.calls.hold();
    const sizes = [...new Array<number>(45).fill(10 * KIB), ...chunks(10 * KIB), 10 * KIB];
    for (const [index, size] of sizes.entries()) {
      greedy.write(index, setOps('a', new Uint8Array(size)));
    }
    let last: SessionResponse;
    do {
      last = await greedy.messages.next();
      expect(last).toMatchObject({ kind: 'write', code: Code.BUSY });
    } while (last.kind !== 'write' || last.transmission < sizes.length - 1);
    for (const batch of TIMES) honest.write(1_000 + batch);
    const { calls } = port.fixture;
    await until(() => calls.writes.some(({ transmission }) => transmission === 1_003));
    calls.release();
    for (const _ of TIMES) expect(await honest.messages.next()).toMatchObject({ code: Code.OK });
  });
}

async function withRest(
  limits: Parameters<RestFixture['start']>[0],
  walk: (rest: RestFixture) => Promise<void>,
): Promise<void> {
  const rest = new RestFixture();
  await rest.start(limits);
  try {
    await walk(rest);
  } finally {
    await rest.stop();
  }
}

/**
 * Sends a request from a second loopback address, because the upload and output quotas identify
 * clients by address. Returns the status.
 */
async function restStatus(rest: RestFixture, method: 'GET' | 'PUT'): Promise<number | undefined> {
  const options = { method, localAddress: '127.0.0.2', agent: false };
  const requested = request(rest.url('/v1/keys/b'), options);
  requested.end(method === 'PUT' ? 'small' : undefined);
  const [found]: IncomingMessage[] = await once(requested, 'response');
  found?.resume();
  return found?.statusCode;
}

export function uploadBytes(): Promise<void> {
  return withRest({ uploadBytesMax: BOUND * KIB }, async (rest) => {
    const greedy = await Promise.all(Array.from({ length: 50 }, () => rest.connect()));
    for (const connection of greedy) {
      connection.send('PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n');
      connection.send('x'.repeat(10 * KIB));
    }
    await Promise.race(greedy.map((connection) => connection.responses(1)));
    for (const _ of TIMES) {
      expect(await restStatus(rest, 'PUT')).toBe(200);
    }
  });
}

export function answerBytes(): Promise<void> {
  const value = (bytes: number) => ({ found: true, value: Buffer.alloc(bytes), revision: 7 });
  return withRest({ outputBytesMax: 128 * KIB * KIB }, async (rest) => {
    const large = value(16 * KIB * KIB);
    const rest5 = { version: 1, ttlMs: undefined, code: Code.OK, message: '' };
    rest.run = async ([op]) => {
      const found = op?.key === 'large' ? large : value(8 * KIB);
      return [{ kind: 'read', result: { ...found, ...rest5 }, ageMs: 0 }];
    };
    // Request more output than the kernel can buffer, so that it stays queued in the server for the
    // paused sockets.
    const greedy = await Promise.all(Array.from({ length: 12 }, () => rest.connect()));
    for (const { socket } of greedy.slice(0, 7)) socket.pause();
    for (const connection of greedy) {
      connection.send('GET /v1/keys/large HTTP/1.1\r\nHost: x\r\n\r\n');
    }
    await until(() => greedy.some(({ received }) => received.includes('RESOURCE_EXHAUSTED')));
    for (const _ of TIMES) expect(await restStatus(rest, 'GET')).toBe(200);
  });
}

async function forwarded(limits: object, bytes: number): Promise<void> {
  const nodes = new TestNodes();
  try {
    const [one, two] = await nodes.startConnected(2, { limits });
    if (one === undefined || two === undefined) throw new Error('two nodes were started');
    const codes: (Code | undefined)[] = [];
    const forward = (principal: string): void => {
      const numbers = { transmission: 1, group: 0, session: 1, sequence: 1, firstOutstanding: 1 };
      const batch = {
        kind: 'write',
        ...numbers,
        remainingMs: 9_000,
        ops: new Uint8Array(bytes),
      } as const;
      const call: ForwardedCall = { kind: 'write', batch, origin: originOf(principal) };
      one.transport.forward({ group: 0, replicaId: 2 }, call, (found) => {
        codes.push(found?.kind === 'write' ? found.code : undefined);
      });
    };
    while (codes.length === 0) forward('client/greedy');
    expect(codes).toEqual([Code.BUSY]);
    for (const _ of TIMES) forward('client/honest');
    const honest = () =>
      two.handler.forwarded.filter(({ call }) => call.origin.principal === 'client/honest');
    await untilTrue(() => honest().length === TIMES.length, 'the honest calls');
    const done = { code: Code.OK, outcome: Outcome.COMMITTED, message: '', exceptions: [] };
    for (const { response } of honest()) {
      response({ kind: 'write', transmission: 0, firstRevision: 1, ...done });
    }
    await untilTrue(() => codes.length === 1 + TIMES.length, 'their responses');
    expect(codes.slice(1)).toEqual(TIMES.map(() => Code.OK));
  } finally {
    await nodes.stopAll();
  }
}

export const forwardedCalls = (): Promise<void> => forwarded({ forwardsInFlightMax: BOUND }, 8);
export const forwardedBytes = (): Promise<void> =>
  forwarded({ forwardBytesMax: BOUND * KIB }, 4 * KIB);

class FarSocket extends Socket {
  override readonly remoteAddress: string;
  override readonly remotePort: number;

  constructor(address: string, port: number) {
    super();
    this.remoteAddress = address;
    this.remotePort = port;
  }
}

function begun(handshakes: Handshakes, address: string, end: boolean): number {
  for (let port = 1; port <= BOUND; port += 1) {
    const socket = new FarSocket(address, port);
    if (!handshakes.begin(socket)) return port - 1;
    if (end) handshakes.end(socket);
  }
  return BOUND;
}

async function handshaking(
  handshakesInFlightMax: number,
  handshakesBurstMax: number,
  end: boolean,
) {
  const limits = { handshakesInFlightMax, handshakesBurstMax, handshakesPerSecondMax: 1 };
  const handshakes = new Handshakes(limits);
  expect(begun(handshakes, '192.0.2.1', end)).toBeLessThan(BOUND);
  expect(begun(handshakes, '192.0.2.2', end)).toBeGreaterThanOrEqual(TIMES.length);
}

export const handshakes = (): Promise<void> => handshaking(BOUND, 10 * BOUND, false);
export const recentHandshakes = (): Promise<void> => handshaking(BOUND, BOUND, true);

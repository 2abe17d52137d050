/**
 * The greedy client itself: `greedy-worker.js TOKEN ADDRESS EVERY_MS`. It has the right to write
 * one prefix, and takes whatever a node gives it: streams, unfinished calls, sessions, and refused
 * ops that it never acknowledges. What ends it opens again; its rate is that of somebody with
 * little to spend.
 */
import { KVClient, KVService, Op } from '@cashe/proto';
import { credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import type { GreedyFigures } from './greedy-figures.js';
import { SessionStream } from './session-stream.js';

/** More than a node has for everybody together (docs/limits-and-errors.md). */
const streamsMax = 4_500;
const callsMax = 10_400;
const heldPerConnection = 900;
const streamsPerGrowth = 10;
const callsPerGrowth = 20;
const unfinishedCallMs = 60_000;
const sessionEveryMs = 10;
const batchesPerSession = 64;
const filledFirst = 8;
const opsPerBatch = 1_024;
const tagBytes = 8;
/** After a refusal. */
const againMs = 200;

const [token = '', address = '', everyMs = ''] = process.argv.slice(2);
const metadata = new Metadata();
metadata.set('authorization', `Bearer ${token}`);
const held = { streams: 0, calls: 0, sessions: 0, rejectedOps: 0 };
const rejections: Record<string, number> = {};

function refused(reason: string): void {
  rejections[reason] = (rejections[reason] ?? 0) + 1;
}

/** Each has a connection of its own. */
function connections(count: number): KVClient[] {
  return Array.from(
    { length: count },
    () =>
      new KVClient(address, credentials.createInsecure(), {
        'grpc.enable_http_proxy': 0,
        'grpc.enable_retries': 0,
        'grpc.use_local_subchannel_pool': 1,
        'grpc.initial_reconnect_backoff_ms': againMs,
        'grpc.max_reconnect_backoff_ms': 1_000,
      }),
  );
}

const forStreams = connections(Math.ceil(streamsMax / heldPerConnection));
const forCalls = connections(Math.ceil(callsMax / heldPerConnection));

/** One after another, so that none gets more than it may carry. */
function next(clients: readonly KVClient[], count: number): KVClient {
  return clients[count % clients.length] as KVClient;
}

function holdStream(): void {
  held.streams += 1;
  new SessionStream(next(forStreams, held.streams), metadata, (reason) => {
    held.streams -= 1;
    refused(reason);
  });
}

/** The node waits for the message of a call that never sends one. */
function holdCall(): void {
  held.calls += 1;
  const { path, requestSerialize, responseDeserialize } = KVService.set;
  const options = { deadline: Date.now() + unfinishedCallMs };
  const done = (error: ServiceError | null): void => {
    held.calls -= 1;
    refused(error === null ? 'answered' : (status[error.code] ?? String(error.code)));
  };
  next(forCalls, held.calls).makeClientStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    metadata,
    options,
    done,
  );
}

/**
 * Deletes of keys that it may not touch: few bytes here, a refusal each to remember there. The
 * first one is allowed, since what is forbidden entirely is refused without being remembered.
 */
function rejectedOps(): Buffer {
  const ops = Array.from({ length: opsPerBatch }, (_, at) => {
    const kind = { $case: 'delete', value: { key: at === 0 ? 'greedy/x' : 'x' } } as const;
    const op = Buffer.from(Op.encode({ kind }).finish());
    return Buffer.concat([Buffer.of(op.length), op]);
  });
  return Buffer.concat([...ops, Buffer.alloc(tagBytes, 1)]);
}

/** Opens sessions and never closes them; the first and some later ones get refusals to remember. */
async function takeSessions(): Promise<never> {
  const ops = rejectedOps();
  const [client] = connections(1);
  let stream: SessionStream | undefined;
  for (let count = 0; ; count += 1) {
    if (stream === undefined || stream.hasEnded) {
      stream = new SessionStream(client as KVClient, metadata, refused);
    }
    const { code, session } = await stream.openSession();
    if (code === 'OK') held.sessions += 1;
    else refused(code);
    const isFilled = code === 'OK' && (count < filledFirst || count % filledFirst === 0);
    if (isFilled) await fillSession(stream, session, ops);
    await pause(code === 'OK' ? sessionEveryMs : againMs);
  }
}

async function fillSession(stream: SessionStream, session: number, ops: Buffer): Promise<void> {
  const batches = Array.from({ length: batchesPerSession }, (_, at) =>
    stream.write(session, at + 1, ops),
  );
  for (const { code } of await Promise.all(batches)) {
    if (code === 'OK') held.rejectedOps += opsPerBatch;
    else refused(code);
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function tell(): void {
  const figures: GreedyFigures = { ...held, rejections };
  process.send?.(figures);
}

setInterval(() => {
  for (let more = 0; more < streamsPerGrowth && held.streams < streamsMax; more += 1) holdStream();
  for (let more = 0; more < callsPerGrowth && held.calls < callsMax; more += 1) holdCall();
  tell();
}, Number(everyMs));
process.once('disconnect', () => process.exit());
await takeSessions();

// The rule: a stream with gzip emits exactly the plain frames of its messages, however the input is
// cut and paused. A damaged message is never completed, and always ends the call.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { framed } from '@cashe/engine';
import { status } from '@grpc/grpc-js';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { GzipInput } from '../../../src/net/gzip/gzip-input.js';
import { InflationQueue } from '../../../src/net/gzip/inflation-queue.js';
import { flagged } from '../../support/gzip.js';
import { untilSteady } from '../../support/until.js';

const KIB = 1024;

function open(queue = new InflationQueue(), client = 'client') {
  const stream = new Readable({ read() {}, autoDestroy: false });
  const seen = { chunks: [], bytes: 0, held: 0 };
  const hold = (bytes: number) => Object.assign(seen, { held: bytes });
  new GzipInput(stream, { queue, client, checkCaller: () => undefined, hold });
  stream.on('data', (chunk) => {
    seen.chunks.push(chunk);
    seen.bytes += chunk.length;
  });
  const ended = Promise.race([once(stream, 'end'), once(stream, 'inputRejected')]);
  const send = (...chunks: Buffer[]) => [...chunks, null].map((chunk) => stream.push(chunk));
  return { stream, seen, send, error: ended.then(([error]) => error) };
}

/** Incompressible, or the same byte throughout. */
const contentOf = (size: number, isNoise: boolean): Buffer =>
  isNoise ? createHash('shake128', { outputLength: size }).digest() : Buffer.alloc(size, size);

const sizes = fc.oneof(
  fc.nat(100),
  fc.nat(900 * KIB),
  fc.constantFrom(0, 256 * KIB - 1, 256 * KIB, 256 * KIB + 1, 512 * KIB),
);
const contents = fc.tuple(sizes, fc.boolean()).map((both) => () => contentOf(...both));
const messages = fc.array(fc.record({ content: contents, isPlain: fc.boolean() }), {
  maxLength: 4,
});
const cuts = fc.array(
  fc.oneof(fc.integer({ min: 1, max: 7 }), fc.integer({ min: 1, max: 70_000 })),
);

async function run(input: Buffer, lengths: number[], pauses: boolean) {
  const { stream, seen, send, error } = open();
  if (pauses) stream.on('data', () => setImmediate(() => stream.resume()) && stream.pause());
  const chunks = [];
  for (let at = 0; at < input.length; at += chunks.at(-1).length) {
    chunks.push(input.subarray(at, at + (lengths[chunks.length] ?? 16 * KIB)));
  }
  send(...chunks);
  return { error: await error, output: Buffer.concat(seen.chunks), held: seen.held };
}

const wireOf = (list): Buffer[] =>
  list.map(({ content, isPlain }) => (isPlain ? framed(content()) : flagged(gzipSync(content()))));
const plainOf = (list): Buffer => Buffer.concat(list.map(({ content }) => framed(content())));

it('emits the plain frames of any messages, and then holds nothing', async () => {
  const holds = fc.asyncProperty(messages, cuts, fc.boolean(), async (list, lengths, pauses) => {
    const { error, output, held } = await run(Buffer.concat(wireOf(list)), lengths, pauses);
    expect([error, output.equals(plainOf(list)), held]).toEqual([undefined, true, 0]);
  });
  await fc.assert(holds, { numRuns: 60 });
});

const withSize = (data: Buffer, change: (size: number) => number): Buffer => {
  data.writeUInt32LE(change(data.readUInt32LE(data.length - 4)) >>> 0, data.length - 4);
  return flagged(data);
};
const flipped = (data: Buffer, at: number): Buffer => flagged(data.fill(data[at] ^ 1, at, at + 1));
const damages = {
  checksum: (data) => flipped(data, data.length - 8),
  magic: (data) => flipped(data, 0),
  'a smaller size': (data) => withSize(data, (size) => size - 1),
  'a larger size': (data) => withSize(data, (size) => size + 1),
  'half the size': (data) => withSize(data, (size) => size / 2),
  'no size': (data) => withSize(data, () => 0),
  'two members': (data) => flagged(Buffer.concat([data, data])),
  'a tail': (data) =>
    flagged(Buffer.concat([data, Buffer.alloc(300 * KIB), Buffer.of(9, 0, 5, 0)])),
  'a missing middle': (data) =>
    flagged(Buffer.concat([data.subarray(0, data.length / 2), data.subarray(-8)])),
  'an early end': (data) => flagged(data).subarray(0, -1),
};

it.each(Object.entries(damages))('rejects a message with %s', async (_, damage) => {
  const size = fc.oneof(fc.integer({ min: 2, max: 100 }), fc.integer({ min: 2, max: 900 * KIB }));
  const bad = fc.tuple(fc.oneof(size, fc.constant(512 * KIB)), fc.boolean());
  const holds = fc.asyncProperty(messages, bad, cuts, async (list, both, lengths) => {
    const input = Buffer.concat([...wireOf(list), damage(gzipSync(contentOf(...both)))]);
    const { error, output, held } = await run(input, lengths, false);
    expect([error?.code, held]).toEqual([status.INTERNAL, 0]);
    const good = plainOf(list);
    expect(output.subarray(0, good.length).equals(good)).toBe(true);
    const rest = output.subarray(good.length);
    expect(rest.length === 0 || rest.length < 5 + rest.readUInt32BE(1)).toBe(true);
  });
  await fc.assert(holds, { numRuns: 12 });
});

const large = flagged(gzipSync(Buffer.alloc(16 * KIB * KIB)));
const small = flagged(gzipSync(Buffer.alloc(200 * KIB)));

it('inflates nothing more while it is paused, and lets go when it is closed', async () => {
  const { stream, seen, send } = open();
  stream.on('data', () => seen.bytes > 5 && stream.pause());
  send(large);
  expect(await untilSteady(() => seen.bytes)).toBeLessThanOrEqual(5 + 256 * KIB);
  expect(seen.held).toBeGreaterThan(large.length);
  await once(stream.destroy(), 'close');
  expect(seen.held).toBe(0);
});

it.each([
  ['small', small, Array(20).fill(small)],
  ['large', flagged(gzipSync(Buffer.alloc(300 * KIB))), [large]],
])("does not make a client wait for another's many %s messages", async (_, own, many) => {
  const queue = new InflationQueue();
  const greedy = Array.from({ length: 50 }, () => open(queue, 'greedy'));
  for (const { send } of greedy) send(...many);
  const modest = open(queue, 'modest');
  let greedyBytes = 0;
  modest.stream.once('end', () => {
    for (const { seen } of greedy) greedyBytes += seen.bytes;
  });
  modest.send(own);
  expect(await modest.error).toBeUndefined();
  for (const { stream } of greedy) stream.destroy();
  // Less than one message or piece of each stream.
  expect(greedyBytes).toBeLessThan(greedy.length * 100 * KIB);
});

it('lets the event loop run between the steps of a long queue', async () => {
  const { seen, send, error } = open();
  let bytesAtTurn = 0;
  const look = () => {
    bytesAtTurn = seen.bytes;
    if (bytesAtTurn === 0) setImmediate(look);
  };
  look();
  // They fit in one packet.
  send(Buffer.concat(Array(250).fill(small)));
  await error;
  expect(bytesAtTurn).toBeGreaterThan(0);
  expect(bytesAtTurn).toBeLessThan(seen.bytes);
});

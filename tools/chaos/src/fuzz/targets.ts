/** Defines fuzz targets and deterministically generates the input for each index. */

import { Buffer } from 'node:buffer';
import type { SecureContextOptions } from 'node:tls';
import { SeededRandom } from '@cashe/simulator';
import { changeBytes, randomBytes } from './bytes.js';
import { type CallInput, callInput } from './grpc-call.js';
import { http1Bytes } from './http1-bytes.js';
import { http2Bytes } from './http2-bytes.js';
import { type BytesInput, bytesInput } from './raw-port.js';
import { respBytes } from './resp-bytes.js';
import type { HttpSeed } from './rest-seeds.js';
import type { MethodSeed } from './service-seeds.js';

/** A port of one node. */
export interface Target {
  readonly name: string;
  readonly address: string;
  /** TLS options, or undefined for a plaintext port. */
  readonly tls: SecureContextOptions | undefined;
  readonly speaks: Speech;
}

type Speech =
  | { readonly kind: 'grpc'; readonly seeds: readonly MethodSeed[] }
  | { readonly kind: 'http'; readonly seeds: readonly HttpSeed[] }
  | { readonly kind: 'resp' };

export interface FuzzInput {
  readonly target: Target;
  /** Send the bytes over plain TCP even if the port uses TLS. */
  readonly isBare: boolean;
  readonly input: CallInput | BytesInput;
}

/** The result depends only on the seed, the index and the list of targets. */
export function inputOf(seed: number, index: number, targets: readonly Target[]): FuzzInput {
  const random = new SeededRandom(Math.imul(seed, 0x9e3779b1) + index);
  const target = random.pick(targets);
  if (random.chance(0.08)) {
    return { target, isBare: true, input: bytesInput(random, strangeBytes(random)) };
  }
  const { speaks } = target;
  if (speaks.kind === 'resp') {
    return { target, isBare: false, input: bytesInput(random, respBytes(random)) };
  }
  if (speaks.kind === 'http') {
    const parts = http1Bytes(random, speaks.seeds);
    return { target, isBare: false, input: bytesInput(random, parts) };
  }
  if (random.chance(0.75)) {
    return { target, isBare: false, input: callInput(random, speaks.seeds) };
  }
  const paths = speaks.seeds.map(({ path }) => path);
  return { target, isBare: false, input: bytesInput(random, http2Bytes(random, paths)) };
}

type Parts = readonly Buffer[];

/** Generates input in the wrong protocol: HTTP/1, TLS, SSH, Redis or random bytes. */
function strangeBytes(random: SeededRandom): Parts {
  return [random.pick(wrongProtocols)(random)];
}

const wrongProtocols: readonly ((random: SeededRandom) => Buffer)[] = [
  (random) => randomBytes(random, random.pick([1, 9, 100, 5_000])),
  () => Buffer.alloc(0),
  () => Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n'),
  () => Buffer.from('PRI * HTTP/2.0\r\n\r\n'),
  () => Buffer.from('SSH-2.0-OpenSSH_9.9\r\n'),
  () => Buffer.from('*1\r\n$4\r\nPING\r\n'),
  (random) => tlsRecord(random, clientHello(random)),
  (random) => changeBytes(random, tlsRecord(random, clientHello(random))),
  (random) => tlsRecord(random, randomBytes(random, random.pick([0, 1, 300]))),
];

/** A TLS record whose type, version and length may be invalid (RFC 8446 section 5.1). */
function tlsRecord(random: SeededRandom, body: Buffer): Buffer {
  const head = Buffer.from([random.pick([20, 21, 22, 22, 22, 23, 99]), 3, random.below(5), 0, 0]);
  const length = random.chance(0.8) ? body.length : random.pick([0, 1, 16_385, 65_535]);
  head.writeUInt16BE(Math.min(length, 65_535), 3);
  return Buffer.concat([head, body]);
}

function clientHello(random: SeededRandom): Buffer {
  const body = Buffer.concat([
    Buffer.from('0303', 'hex'),
    randomBytes(random, 32),
    Buffer.from('000002130101000000', 'hex'),
  ]);
  const head = Buffer.from([random.pick([1, 1, 1, 2, 11, 20]), 0, 0, body.length]);
  return Buffer.concat([head, body]);
}

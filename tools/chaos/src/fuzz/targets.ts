/** Defines fuzz targets and deterministically generates the input for each index. */
import type { SecureContextOptions } from 'node:tls';
import { SeededRandom } from '@cashe/simulator';
import { type CallInput, callInput } from './grpc-call.js';
import { http1Bytes } from './http1-bytes.js';
import { http2Bytes } from './http2-bytes.js';
import { strangeBytes } from './plain-bytes.js';
import { type BytesInput, bytesInput } from './raw-port.js';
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
  | { readonly kind: 'http'; readonly seeds: readonly HttpSeed[] };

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

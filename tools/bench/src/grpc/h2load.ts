/** Sends unary gRPC calls with h2load, which takes a small part of the CPU time of a server. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Work } from '../rounds/trial.js';

interface H2Load {
  readonly url: string;
  /** Holds the request, with its gRPC prefix. */
  readonly requestFile: string;
  readonly connections: number;
  readonly streams: number;
  readonly calls: number;
  /** The size of a correct response, with its gRPC prefix. */
  readonly responseBytes: number;
}

const TIMEOUT_MS = 180_000;
const HEADERS = ['content-type: application/grpc', 'te: trailers', 'grpc-timeout: 60S'];
const SECONDS_PER_UNIT: Readonly<Record<string, number>> = { s: 1, ms: 1e-3, us: 1e-6 };

export async function h2load(load: H2Load): Promise<Work> {
  const { url, requestFile, connections, streams, calls } = load;
  const args = [`-c${connections}`, `-m${streams}`, `-n${calls}`, `--data=${requestFile}`];
  const headers = HEADERS.map((header) => `--header=${header}`);
  return parseH2load(await runH2load([...args, ...headers, url]), load);
}

export async function h2loadVersion(): Promise<string> {
  return (await runH2load(['--version'])).trim();
}

/**
 * Throws if a call has failed. h2load does not read `grpc-status`, but a failed call has no
 * message, so it shows as missing bytes. Correct responses never shrink, because revisions grow.
 */
export function parseH2load(
  output: string,
  { url, calls, responseBytes }: Pick<H2Load, 'url' | 'calls' | 'responseBytes'>,
): Work {
  const [, time, unit = ''] = /^finished in ([\d.]+)(\w+),/m.exec(output) ?? [];
  const seconds = Number(time) * (SECONDS_PER_UNIT[unit] ?? Number.NaN);
  const succeeded = Number(/(\d+) succeeded/.exec(output)?.[1]);
  const bytes = Number(/\((\d+)\) data/.exec(output)?.[1]);
  if (Number.isNaN(seconds + succeeded + bytes)) {
    throw new Error(`unexpected output of h2load: ${output}`);
  }
  const correct = Math.min(succeeded, Math.floor(bytes / responseBytes));
  if (correct < calls) throw new Error(`${calls - correct} of ${calls} calls to ${url} failed`);
  return { ops: calls, seconds };
}

async function runH2load(args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('h2load', args, { timeout: TIMEOUT_MS })).stdout;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new Error('h2load is not installed; on Debian: apt-get install -y nghttp2-client');
  }
}

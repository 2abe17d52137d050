/** `npm run chaos -- fuzz`: sends malformed input to every port of a local cluster. */

import { randomInt } from 'node:crypto';
import { parseCommand, runCommand, say, wholeNumber } from '@cashe/bench';
import { tlsFrom } from './fuzz-cluster.js';
import { type FuzzResult, runFuzz } from './fuzz-run.js';

const parentDir = './data/fuzz';
/** The shell convention: 128 + SIGINT. */
const interruptedCode = 130;

const mib = 2 ** 20;

async function run(args: readonly string[]): Promise<number> {
  const command = parseFuzzCommand(args);
  if (command.kind === 'help') {
    say(fuzzUsage);
    return 0;
  }
  // Call `process.exit` on a signal, so that the 'exit' handlers run and kill the nodes.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => process.exit(interruptedCode));
  }
  const { seed, from, inputs, certs } = command;
  const tls = certs === undefined ? undefined : tlsFrom(certs);
  say(`seed ${seed}`);
  const results = await runFuzz({ seed, from, inputs, parentDir, say, tls });
  say(describeFuzz(results));
  return results.findings.length + results.problems.length === 0 ? 0 : 1;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('fuzz', fuzzUsage, () => run(args));
}

/** Formats the run's statistics and findings, with a command to reproduce each finding. */
function describeFuzz(results: FuzzResult): string {
  const { seed, inputs, seconds, ends, findings, problems, defects, canary, memory } = results;
  const perSecond = Math.round(inputs / seconds);
  return [
    `seed ${seed}: ${inputs} inputs in ${seconds.toFixed(1)} s (${perSecond}/s)`,
    ...[...ends].toSorted((a, b) => b[1] - a[1]).map(([name, count]) => `  ${name}: ${count}`),
    `canary: ${canary.writes} writes, ${canary.reads} reads, slowest ${canary.slowestMs} ms`,
    ...memory.map(
      ({ node, before, after, loopDelayMaxMs }) =>
        `${node}: heap ${toMib(before.heapUsedBytes)} -> ${toMib(after.heapUsedBytes)} MiB, ` +
        `outside ${toMib(before.externalBytes)} -> ${toMib(after.externalBytes)} MiB, ` +
        `resident ${toMib(before.rssBytes)} -> ${toMib(after.rssBytes)} MiB, ` +
        `sockets ${before.sockets} -> ${after.sockets}, ` +
        `timers ${before.timers} -> ${after.timers}, ` +
        `loop delay at most ${Math.round(loopDelayMaxMs)} ms`,
    ),
    ...defects.map(
      ({ node, suspects }) =>
        `KNOWN DEFECT of nghttp2 ${process.versions['nghttp2']} (CVE-2026-27135) ended ${node}, ` +
        `which was restarted; its last inputs: ${suspects}`,
    ),
    ...findings.map(
      ({ index, target, what, problem }) =>
        `FOUND input ${index} (${target}, ${what}): ${problem}\n` +
        `  replay: npm run chaos -- fuzz --seed ${seed} --from ${index} --inputs 1`,
    ),
    ...problems.map((error) => `FOUND ${error}`),
    findings.length + problems.length === 0 ? 'survived' : 'did not survive',
  ].join('\n');
}

function toMib(bytes: number): number {
  return Math.round(bytes / mib);
}

type Command =
  | { readonly kind: 'help' }
  | {
      readonly kind: 'run';
      readonly seed: number;
      readonly from: number;
      readonly inputs: number;
      readonly certs: string | undefined;
    };

const fuzzUsage = `usage: npm run chaos -- fuzz [options]

Starts three server processes and sends malformed HTTP/2, gRPC, protobuf, JSON and TLS to every
port while a client writes and reads. Exits with 1 if an input gets no proper response, a node
crashes or logs an error, the client fails, or memory leaks. Files go to ./data/fuzz.

  --inputs N   number of inputs; default 10,000
  --seed N     the same seed sends the same inputs; default random
  --from N     index of the first input; add --inputs 1 to replay a single input
  --certs DIR  TLS on every port: ca.crt, client.crt and .key, and n0, n1, n2 .crt and .key`;

const seedMax = 2 ** 31 - 1;
const inputsMax = 1_000_000_000;

/** Command-line options of `npm run chaos -- fuzz`. */
function parseFuzzCommand(args: readonly string[]): Command {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      inputs: { ...text, default: '10000' },
      seed: text,
      from: { ...text, default: '0' },
      certs: text,
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return { kind: 'help' };
  return {
    kind: 'run',
    seed:
      values.seed === undefined ? randomInt(seedMax) : wholeNumber('seed', values.seed, 0, seedMax),
    from: wholeNumber('from', values.from, 0, inputsMax),
    inputs: wholeNumber('inputs', values.inputs, 1, inputsMax),
    certs: values.certs,
  };
}

/** Command-line options of `npm run bench -- --compare`. */
import { listOf, parseCommand, wholeNumber, wholeNumbers } from '../common/command-line.js';
import { type RoundOptions, roundFlags, roundOptionsOf, roundUsage } from '../rounds/options.js';
import { type Rival, rivals } from './subjects.js';

const compareOps = ['set', 'get'] as const;
export type CompareOp = (typeof compareOps)[number];

export interface CompareOptions extends RoundOptions {
  readonly rivals: readonly Rival[];
  readonly ops: readonly CompareOp[];
  /** Numbers of concurrent requests on one client. */
  readonly callers: readonly number[];
  /** Numbers of separate clients, each with one request in flight. */
  readonly clients: readonly number[];
  readonly valueBytes: number;
  /** Output path of the SVG plot. */
  readonly plot: string | undefined;
  readonly json: boolean;
}

export const compareUsage: string = `usage: npm run bench -- --compare [LIST] [options]

Compares a three-node Cashe cluster with other servers on this machine, and prints throughput
ratios, latency and CPU time per op. LIST is none, or any of these; the default is all but etcd:

  redis               one instance, every write synced; ioredis against the SDK
  redis-pipelined     the same with ioredis's enableAutoPipelining; measured for one client
  redis-replicated    a primary and two replicas, with WAITAOF 1 1 after each write; needs Redis
                      7.2; measured for the sets of many clients
  etcd                three nodes, against Cashe's unary gRPC and the SDK

If only one of --callers and --clients is given, the other workload is left out.

  --callers LIST      concurrent requests of one client; default 1,10,100,1000
  --clients LIST      separate clients with one request each; default 50,500
  --ops LIST          set, get or both; default both
  --value-bytes N     default 64
${roundUsage}
  --plot FILE         writes the rates of the one-client workload as SVG
  --json              print all measurements as JSON`;

export function isComparison(args: readonly string[]): boolean {
  return args.some((arg) => /^--compare(=|$)/.test(arg));
}

/** Returns undefined for --help. */
export function parseCompareOptions(args: readonly string[]): CompareOptions | undefined {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    // parseArgs has no optional values, so a --compare without a list is dropped.
    args: args.filter((arg, at) => arg !== '--compare' || /^[^-]/.test(args[at + 1] ?? '')),
    options: {
      compare: { ...text, default: 'redis,redis-pipelined,redis-replicated' },
      ops: { ...text, default: compareOps.join(',') },
      callers: text,
      clients: text,
      'value-bytes': { ...text, default: '64' },
      ...roundFlags,
      plot: text,
      json: flag,
      help: flag,
    },
  });
  if (values.help) return undefined;
  const isDefault = values.callers === undefined && values.clients === undefined;
  const { callers, clients } = isDefault ? { callers: '1,10,100,1000', clients: '50,500' } : values;
  return {
    ...roundOptionsOf(values),
    rivals: values.compare === 'none' ? [] : listOf('compare', values.compare, rivals),
    ops: listOf('ops', values.ops, compareOps),
    callers: callers === undefined ? [] : wholeNumbers('callers', callers, 1, 10_000),
    clients: clients === undefined ? [] : wholeNumbers('clients', clients, 2, 2_000),
    valueBytes: wholeNumber('value-bytes', values['value-bytes'], 1, 1_048_576),
    plot: values.plot,
    json: values.json,
  };
}

/** The cases of `npm run bench -- grpc`. */
import { casesNamed } from '../common/command-line.js';

/** `get` is confirmed by a majority, as in etcd. `lease` is a get that relies on a lease. */
export const UNARY_OPS = ['set', 'get', 'lease'] as const;
type UnaryOp = (typeof UNARY_OPS)[number];

/** The loads of one group alternate in rounds. The groups run in this order. */
export const GROUPS = ['small', 'large', 'tls'] as const;

interface UnaryLoad {
  readonly id: string;
  readonly title: string;
  readonly group: (typeof GROUPS)[number];
  readonly valueBytes: number;
  /** Whether each node gets the connections, rather than only the leader. */
  readonly isSpread: boolean;
  readonly connections: number;
  /** Calls in flight on each connection. */
  readonly streams: number;
}

interface ClientLoad {
  readonly id: string;
  readonly title: string;
  readonly valueBytes: number;
  readonly callers: number;
}

interface Case<Load, Op> {
  readonly name: string;
  readonly load: Load;
  readonly op: Op;
}

export type UnaryCase = Case<UnaryLoad, UnaryOp>;
export type ClientCase = Case<ClientLoad, 'set' | 'get'>;

function unary(id: string, title: string, shape: Partial<UnaryLoad>): UnaryLoad {
  const usual = { valueBytes: 64, isSpread: false, connections: 1, streams: 100 };
  return { id, title, group: 'small', ...usual, ...shape };
}

const unaryLoads: readonly UnaryLoad[] = [
  unary('64b-1', '64 B, one at a time', { streams: 1 }),
  unary('64b-10', '64 B, 10 at a time', { streams: 10 }),
  unary('64b-100', '64 B, 100 at a time', {}),
  unary('64b-connections', '64 B, one on each of 50 connections', { connections: 50, streams: 1 }),
  unary('64b-all-5', '64 B, 5 on each node', { isSpread: true, streams: 5 }),
  unary('64b-all-33', '64 B, 33 on each node', { isSpread: true, streams: 33 }),
  unary('1kb-100', '1 KB, 100 at a time', { valueBytes: 1e3 }),
  unary('10kb-100', '10 KB, 100 at a time', { valueBytes: 1e4 }),
  unary('100kb-100', '100 KB, 100 at a time', { valueBytes: 1e5, group: 'large' }),
  unary('1mb-1', '1 MB, one at a time', { valueBytes: 1e6, group: 'large', streams: 1 }),
  unary('1mb-10', '1 MB, 10 at a time', { valueBytes: 1e6, group: 'large', streams: 10 }),
  unary('64b-tls', '64 B, 100 at a time, TLS', { group: 'tls' }),
];

const clientLoads: readonly ClientLoad[] = [
  { id: '64b-16', title: '64 B, 16 at a time', valueBytes: 64, callers: 16 },
  { id: '64b-1000', title: '64 B, 1,000 at a time', valueBytes: 64, callers: 1_000 },
  { id: '1mb-10', title: '1 MB, 10 at a time', valueBytes: 1e6, callers: 10 },
];

const unaryCases: readonly UnaryCase[] = unaryLoads.flatMap((load) =>
  UNARY_OPS.map((op) => ({ name: `${op}-${load.id}`, load, op })),
);

const clientCases: readonly ClientCase[] = clientLoads.flatMap((load) =>
  (['set', 'get'] as const).map((op) => ({ name: `clients-${op}-${load.id}`, load, op })),
);

function listText(loads: readonly (UnaryLoad | ClientLoad)[]): string {
  return loads.map(({ id, title }) => `    ${id.padEnd(17)}${title}`).join('\n');
}

export const caseNamesText: string = [
  '  set-LOAD, get-LOAD (quorum reads) and lease-LOAD (lease reads) through h2load, where LOAD is:',
  listText(unaryLoads),
  '  clients-set-LOAD and clients-get-LOAD through one Node.js client, where LOAD is:',
  listText(clientLoads),
].join('\n');

export function selectCases(list: string): { unary: UnaryCase[]; clients: ClientCase[] } {
  const chosen = casesNamed(list, [...unaryCases, ...clientCases]);
  return {
    unary: unaryCases.filter((one) => chosen.includes(one)),
    clients: clientCases.filter((one) => chosen.includes(one)),
  };
}

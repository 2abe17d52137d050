/** The clients that a comparison measures, and which Cashe client is paired with which server. */
import type { ClientKind } from '../load/load-messages.js';

export const rivals = ['redis', 'redis-pipelined', 'redis-replicated', 'etcd'] as const;
export type Rival = (typeof rivals)[number];

/** `sdk` and `grpc` are two clients of one Cashe cluster. `baseline` is another build's SDK. */
export type Subject = Exclude<ClientKind, 'rest' | 'redis-cluster'> | 'baseline';

/** Display names. */
export const subjectTitles: Readonly<Record<Subject, string>> = {
  sdk: 'Cashe, SDK',
  grpc: 'Cashe, unary gRPC',
  redis: 'Redis, ioredis',
  'redis-pipelined': 'Redis, pipelined',
  'redis-replicated': 'Replicated Redis',
  baseline: 'Baseline, SDK',
  etcd: 'etcd, unary gRPC',
};

/** Returns the Cashe client to compare with a Redis, etcd or baseline client. */
export function counterpartOf(subject: Subject): Subject | undefined {
  if (subject === 'sdk' || subject === 'grpc') return undefined;
  return subject === 'etcd' ? 'grpc' : 'sdk';
}

/** The clients to measure, ordered so that those compared with each other run close in time. */
export function subjectsOf(chosen: readonly Rival[], hasBaseline: boolean): readonly Subject[] {
  const subjects: Subject[] = hasBaseline ? ['baseline', 'sdk'] : ['sdk'];
  return subjects.concat(chosen.flatMap((rival) => (rival === 'etcd' ? ['grpc', rival] : [rival])));
}

/** The clients that a comparison measures, and which Cashe client is paired with which server. */
import type { ClientKind } from '../load/load-messages.js';

export const rivals = ['redis', 'redis-replicated', 'etcd'] as const;
export type Rival = (typeof rivals)[number];

/** `sdk` and `grpc` are two clients of one Cashe cluster. `baseline` is another build's SDK. */
export type Subject = Exclude<ClientKind, 'rest'> | 'baseline';

/** Display names. */
export const subjectTitles: Readonly<Record<Subject, string>> = {
  sdk: 'Cashe, SDK',
  grpc: 'Cashe, unary gRPC',
  redis: 'Redis, ioredis',
  'redis-replicated': 'Replicated Redis',
  baseline: 'Baseline, SDK',
  etcd: 'etcd, unary gRPC',
};

/** The Cashe client that each other subject is compared with. */
export function counterpartOf(subject: Subject): Subject | undefined {
  if (subject === 'sdk' || subject === 'grpc') return undefined;
  return subject === 'etcd' ? 'grpc' : 'sdk';
}

/** The subjects of a comparison, ordered so that the two sides of a ratio run close together. */
export function subjectsOf(chosen: readonly Rival[], hasBaseline: boolean): readonly Subject[] {
  const subjects: Subject[] = hasBaseline ? ['baseline', 'sdk'] : ['sdk'];
  return subjects.concat(chosen.flatMap((rival) => (rival === 'etcd' ? ['grpc', rival] : [rival])));
}

/** The clients that a comparison measures, and which Cashe client is paired with which server. */
import type { ClientKind } from '../load/load-messages.js';

export const rivals = ['redis', 'etcd'] as const;
export type Rival = (typeof rivals)[number];

/** `sdk` and `grpc` are two clients of the same Cashe cluster. */
export type Subject = Exclude<ClientKind, 'rest'>;

/** Display names. */
export const subjectTitles: Readonly<Record<Subject, string>> = {
  sdk: 'Cashe, SDK',
  grpc: 'Cashe, unary gRPC',
  redis: 'Redis, ioredis',
  etcd: 'etcd, unary gRPC',
};

interface Pair {
  readonly ours: Subject;
  readonly theirs: Rival;
}

const pairs: readonly Pair[] = [
  { ours: 'sdk', theirs: 'redis' },
  { ours: 'grpc', theirs: 'etcd' },
];

export function pairsOf(chosen: readonly Rival[]): readonly Pair[] {
  return pairs.filter(({ theirs }) => chosen.includes(theirs));
}

export function subjectsOf(chosen: readonly Rival[]): readonly Subject[] {
  return pairsOf(chosen).flatMap(({ ours, theirs }) => [ours, theirs]);
}

/** What is still to move, and how far that is, as people read it. */
import {
  type GroupStatus,
  type ListMembersResponse,
  MemberRole,
  type ReplicaPlace,
  Role,
  type StatusResponse,
} from '@cashe/proto';

type Moves = Pick<ListMembersResponse, 'progress' | 'replicas' | 'waitsFor'>;

interface Bar {
  readonly what: string;
  readonly done: number;
  readonly all: number;
  readonly text: string;
}

const BAR_WIDTH = 20;
/** Each node takes one in at a time; more would hide the rest. */
const ARRIVALS_MAX = 16;

/** One sentence: whether anything is still to move. Then a line for each count of it. */
export function movesText(answers: readonly StatusResponse[], moves: Moves): string {
  const { replicas, waitsFor } = moves;
  const sentence =
    waitsFor.length === 0
      ? 'balanced: every node has its share of the groups'
      : `still moving: ${waitsFor.join('; ')}`;
  return [sentence, ...barsText([...totals(moves), ...arrivals(answers, replicas)])].join('\n');
}

/** Where there is one group, whole on every node: those that are behind get a snapshot of it. */
export function snapshotsText(answers: readonly StatusResponse[]): string {
  return barsText(arrivals(answers, [])).join('\n');
}

/** Has yet to get what its group holds, or to be taken in by it. */
export function isArriving(replica: ReplicaPlace, all: readonly ReplicaPlace[]): boolean {
  const { group, leaving, role } = replica;
  if (leaving || role === MemberRole.VOTER) return false;
  if (role === MemberRole.UNSPECIFIED) return true;
  // Of an even number one stays a learner; group 0 has as many as there are spares.
  const staying = all.filter((other) => other.group === group && !other.leaving);
  return group !== 0 && staying.length % 2 === 1;
}

/** As its leader has it, or whoever has most of it. */
export function newestOf(
  group: number,
  answers: readonly StatusResponse[],
): GroupStatus | undefined {
  const replicas = answers.flatMap((one) => one.groups.filter((its) => its.group === group));
  const leader = replicas.find(({ role }) => role === Role.LEADER);
  return leader ?? replicas.toSorted((a, b) => b.appliedIndex - a.appliedIndex)[0];
}

function totals({ progress }: Moves): readonly Bar[] {
  if (progress === undefined) return [];
  const count = (what: string, done: number, all: number): readonly Bar[] =>
    all === 0 ? [] : [{ what, done, all, text: `${done} of ${all}` }];
  return [
    ...count('replicas in place', progress.replicasInPlace, progress.replicasWanted),
    ...count('slots moved', progress.slotsMoved, progress.slotsToMove),
  ];
}

/** New replicas, and others that get a snapshot since they were away for long. */
function arrivals(
  answers: readonly StatusResponse[],
  replicas: readonly ReplicaPlace[],
): readonly Bar[] {
  const behind = answers.flatMap(({ groups, nodeId }) => {
    const own = groups.filter(({ arriving }) => arriving !== undefined);
    return own.map(({ group }) => ({ group, nodeId }));
  });
  const all = [...replicas.filter((replica) => isArriving(replica, replicas)), ...behind];
  const first = all.filter(({ group, nodeId }, at) => {
    return all.findIndex((one) => one.group === group && one.nodeId === nodeId) === at;
  });
  return first.slice(0, ARRIVALS_MAX).map((one) => arrival(one, answers));
}

/** While a snapshot comes, its bytes tell; the log that follows is counted in entries. */
function arrival(
  { group, nodeId }: Pick<ReplicaPlace, 'group' | 'nodeId'>,
  answers: readonly StatusResponse[],
): Bar {
  const what = `group ${group} on ${nodeId}`;
  const node = answers.find((one) => one.nodeId === nodeId);
  const here = node?.groups.find((one) => one.group === group);
  if (here === undefined) {
    const text = node === undefined ? 'the node does not answer' : 'has yet to begin';
    return { what, done: 0, all: 1, text };
  }
  if (here.arriving !== undefined) {
    const { receivedBytes: done, sizeBytes: all } = here.arriving;
    return { what, done, all, text: `${done} of ${all} bytes received` };
  }
  const all = newestOf(group, answers)?.commitIndex ?? 0;
  const done = Math.min(here.appliedIndex, all);
  return { what, done, all, text: `${done} of ${all} log entries applied` };
}

function barsText(bars: readonly Bar[]): readonly string[] {
  const width = Math.max(0, ...bars.map(({ what }) => what.length));
  return bars.map(({ what, done, all, text }) => {
    const filled = all === 0 ? 0 : Math.floor((BAR_WIDTH * done) / all);
    const bar = '#'.repeat(filled).padEnd(BAR_WIDTH, '-');
    return `${what.padEnd(width)}  [${bar}]  ${text}`;
  });
}

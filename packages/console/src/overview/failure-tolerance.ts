/** Works out how many nodes may fail, whichever they are, while every key stays available. */
import type { Overview, ShardOverview } from '../api/overview.js';
import { counted } from '../ui/format.js';

/** Describes the Raft group that is closest to losing its majority. */
interface Tolerance {
  readonly failures: number;
  readonly group: number;
  readonly voters: number;
  readonly readyVoters: number;
}

/**
 * With `removed`, it predicts the tolerance after that node has left. Undefined while a group's
 * voters are unknown.
 */
export function toleranceOf(overview: Overview, removed?: string): Tolerance | undefined {
  const all = overview.shards
    .filter(({ group, slots }) => group === 0 || slots > 0)
    .map((shard) => toleranceIn(shard, overview, removed));
  if (all.some(({ voters }) => voters === 0)) return undefined;
  return all.sort((a, b) => a.failures - b.failures)[0];
}

function toleranceIn(shard: ShardOverview, { nodes }: Overview, removed?: string): Tolerance {
  const ids = shard.replicas.filter(({ voter }) => voter).map(({ node_id: id }) => id);
  const members = nodes.filter(
    ({ node_id: id, leaving }) => removed === undefined || (id !== removed && !leaving),
  );
  const kept = members.filter(({ node_id: id }) => ids.includes(id));
  const spare = members.filter((node) => !kept.includes(node));
  // Other members take over the votes of those that leave, and ready ones do so first.
  spare.sort((a, b) => Number(b.ready) - Number(a.ready));
  const voters = [...kept, ...spare].slice(0, ids.length);
  const readyVoters = voters.filter(({ ready }) => ready).length;
  const failures = Math.max(0, readyVoters - Math.floor(voters.length / 2) - 1);
  return { failures, group: shard.group, voters: voters.length, readyVoters };
}

/** Such as "no node failure (2 of 2 voters ready)". */
export function toleranceText(tolerance: Tolerance, overview: Overview): string {
  const { failures, group, readyVoters, voters } = tolerance;
  const name = group === 0 ? 'the meta group' : `shard ${group}`;
  const where = overview.shards.length > 1 ? ` in ${name}` : '';
  const survived = failures === 0 ? 'no node failure' : counted(failures, 'node failure');
  return `${survived} (${readyVoters} of ${counted(voters, 'voter')} ready${where})`;
}

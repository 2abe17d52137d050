/** Works out how many nodes may fail now, whichever they are, while every key stays available. */
import { quantity } from '@cashe/codec';
import { MemberRole, Role, type StatusResponse } from '@cashe/proto';
import { type Layout, slotRanges } from './outages.js';

/** Describes the Raft group that is closest to losing its majority. */
export interface Tolerance {
  readonly failures: number;
  readonly group: number;
  readonly voters: number;
  readonly readyVoters: number;
}

/** Returns undefined while the voters of the meta group, or of a shard with keys, are unknown. */
export function toleranceOf(
  responses: readonly StatusResponse[],
  layout: Layout,
): Tolerance | undefined {
  const all: Tolerance[] = [];
  for (const [group, slots] of slotRanges(layout).entries()) {
    const voters = layout.replicas.filter(
      (place) => place.group === group && place.role === MemberRole.VOTER,
    );
    if (voters.length === 0) {
      if (group === 0 || slots !== undefined) return undefined;
      continue;
    }
    const readyVoters = voters.filter(({ nodeId }) =>
      responses.some((node) => node.nodeId === nodeId && storesWrites(node, group)),
    ).length;
    const majority = Math.floor(voters.length / 2) + 1;
    const failures = Math.max(0, readyVoters - majority);
    all.push({ failures, group, voters: voters.length, readyVoters });
  }
  return all.toSorted((a, b) => a.failures - b.failures)[0];
}

/** A voter that runs is no help while it is cut off, catching up or short of disk space. */
function storesWrites({ groups, health, waitingFor }: StatusResponse, group: number): boolean {
  if (waitingFor !== '' || (health?.problems.length ?? 0) > 0) return false;
  const replica = groups.find((one) => one.group === group);
  if (replica === undefined || replica.arriving !== undefined) return false;
  return replica.role === Role.LEADER || replica.role === Role.FOLLOWER;
}

export function toleranceText(tolerance: Tolerance, isSharded: boolean): string {
  const { failures, group, readyVoters, voters } = tolerance;
  const name = group === 0 ? 'the meta group' : `shard ${group}`;
  const ready = `${readyVoters} of ${quantity(voters, 'voter')} ready`;
  const where = isSharded ? ` in ${name}` : '';
  return `survives ${quantity(failures, 'node failure')} now (${ready}${where})`;
}

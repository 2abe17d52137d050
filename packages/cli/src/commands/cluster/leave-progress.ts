/** How far a node is that leaves, and what it waits for. */
import type { ListMembersResponse } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withNode } from '../../connection/with-node.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { ClusterWatch } from './cluster-watch.js';

interface Leaving {
  readonly open: OpenCluster;
  readonly io: Io;
  readonly options: CallOptions;
  readonly nodeId: string;
}

/** Runs `leave`; when that ends before the node is known to have left, the cluster is asked. */
export async function untilLeft(leaving: Leaving, leave: () => Promise<void>): Promise<void> {
  try {
    await (leaving.io.stderrIsTerminal ? withProgress(leaving, leave) : leave());
  } catch (error) {
    const isOpen = error instanceof CommandError && error.exitCode === exitCodes.unknownOutcome;
    if (!isOpen || !(await hasLeft(leaving))) throw error;
  }
}

/** Rejects when the node has yet to leave, with what it waits for; false: nobody knows. */
async function hasLeft({ open, options, nodeId }: Leaving): Promise<boolean> {
  const listed = await withNode(open, options, (api) => api.listMembers()).catch(() => undefined);
  const member = listed?.members.find((one) => one.nodeId === nodeId);
  if (listed === undefined || listed.members.length === 0) return false;
  if (member?.leaving !== true) return member === undefined;
  const why = listed.waitsFor.length === 0 ? '' : `: ${listed.waitsFor.join('; ')}`;
  const message = `${nodeId} has yet to leave, which it does by itself once it can${why}`;
  throw new CommandError(exitCodes.unknownOutcome, message);
}

/** Tells meanwhile which replicas have moved and what the rest waits for. */
async function withProgress(
  { open, io, options, nodeId }: Leaving,
  leave: () => Promise<void>,
): Promise<void> {
  const watch = new ClusterWatch(open, options);
  const telling = tell(watch, nodeId, io);
  try {
    await leave();
  } finally {
    watch.close();
    await telling;
  }
}

async function tell(watch: ClusterWatch, nodeId: string, io: Io): Promise<void> {
  let last = '';
  let most = 0;
  while (!watch.isClosed) {
    // Nobody may answer for a moment; whether the node could leave is told in the end anyway.
    const members = await watch
      .look((open, via) => withNode(open, via, (api) => api.listMembers()))
      .catch(() => undefined);
    if (members !== undefined && !watch.isClosed) {
      const left = replicasOn(nodeId, members);
      most = Math.max(most, left);
      const line = lineOf(most - left, most, members);
      if (line !== last) io.complain(line);
      last = line;
    }
    await watch.changed();
  }
}

function replicasOn(nodeId: string, { replicas }: ListMembersResponse): number {
  return replicas.filter((one) => one.group > 0 && one.nodeId === nodeId).length;
}

function lineOf(moved: number, all: number, { waitsFor }: ListMembersResponse): string {
  const count = all === 0 ? [] : [`${moved} of ${all} replicas have moved`];
  return [...count, ...waitsFor].join('; ');
}

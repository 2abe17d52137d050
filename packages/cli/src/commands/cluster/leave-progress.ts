/** Reports the progress of `cashe leave`, and what blocks the node's removal. */

import { setTimeout as sleep } from 'node:timers/promises';
import { quantity } from '@cashe/codec';
import type { ListMembersResponse } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { ClusterWatch } from './cluster-watch.js';
import { collectSteps } from './node-steps.js';

interface Leaving {
  readonly open: OpenCluster;
  readonly io: Io;
  readonly options: CallOptions;
  readonly nodeId: string;
  /** Whether to wait beyond the timeout while other nodes are copying data. */
  readonly isPatient?: boolean | undefined;
}

const POLL_MS = 1_000;

/** Runs `leave`. If its outcome is unknown, checks the member list to see whether the node left. */
export async function untilLeft(leaving: Leaving, leave: () => Promise<unknown>): Promise<void> {
  try {
    await (leaving.io.stderrIsTerminal ? withProgress(leaving, leave) : leave());
  } catch (error) {
    const isOpen = error instanceof CommandError && error.exitCode === exitCodes.unknownOutcome;
    if (isOpen && leaving.isPatient === true) await whileCopying(leaving);
    if (!isOpen || !(await hasLeft(leaving))) throw error;
  }
}

/** Waits until the node is no longer leaving, or no node has made progress within the timeout. */
async function whileCopying({ open, io, options, nodeId }: Leaving): Promise<void> {
  let last = '';
  let untilMs = 0;
  for (;;) {
    const listed = await withCluster(open, options, (api) => api.listMembers()).catch(
      () => undefined,
    );
    if (listed?.members.some((one) => one.nodeId === nodeId && one.leaving) === false) return;
    const steps = [...(await collectSteps(open, options))];
    const line = steps.map(([id, text]) => `${id} is ${text}`).join('; ');
    const reached = line.replace(/, \d+ \w+ left/g, '');
    if (line !== '' && reached !== last) {
      untilMs = performance.now() + options.timeoutMs;
      if (io.stderrIsTerminal) io.printError(line);
    }
    last = reached;
    if (performance.now() >= untilMs) return;
    await sleep(POLL_MS);
  }
}

/**
 * Returns true if the node is no longer a member. Throws, naming the blockers, if it is still
 * leaving. Returns false otherwise, or if the member list is unavailable.
 */
async function hasLeft({ open, options, nodeId }: Leaving): Promise<boolean> {
  const listed = await withCluster(open, options, (api) => api.listMembers()).catch(
    () => undefined,
  );
  const member = listed?.members.find((one) => one.nodeId === nodeId);
  if (listed === undefined || listed.members.length === 0) return false;
  if (member?.leaving !== true) return member === undefined;
  const why = listed.waitsFor.length === 0 ? '' : `: ${listed.waitsFor.join('; ')}`;
  const message = `${nodeId} is still leaving; the removal continues in the background${why}`;
  throw new CommandError(exitCodes.unknownOutcome, message);
}

/** Runs `leave` while printing how many replicas have moved and what blocks the rest. */
async function withProgress(
  { open, io, options, nodeId }: Leaving,
  leave: () => Promise<unknown>,
): Promise<void> {
  const watch = new ClusterWatch(open, options);
  const printing = printProgress(watch, nodeId, io);
  try {
    await leave();
  } finally {
    watch.close();
    await printing;
  }
}

async function printProgress(watch: ClusterWatch, nodeId: string, io: Io): Promise<void> {
  let last = '';
  let most = 0;
  while (!watch.isClosed) {
    // Failed polls are ignored, because the result of `leave` is reported in any case.
    const members = await watch
      .poll((open, via) => withCluster(open, via, (api) => api.listMembers()))
      .catch(() => undefined);
    if (members !== undefined && !watch.isClosed) {
      const left = replicasOn(nodeId, members);
      most = Math.max(most, left);
      const line = lineOf(most - left, most, members);
      if (line !== last) io.printError(line);
      last = line;
    }
    await watch.changed();
  }
}

function replicasOn(nodeId: string, { replicas }: ListMembersResponse): number {
  return replicas.filter((one) => one.group > 0 && one.nodeId === nodeId).length;
}

function lineOf(moved: number, all: number, { waitsFor }: ListMembersResponse): string {
  const count =
    all === 0 ? [] : [`${moved} of ${quantity(all, 'replica has', 'replicas have')} moved`];
  return [...count, ...waitsFor].join('; ');
}

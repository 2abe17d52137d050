/** What the nodes report about their progress and their faults, for commands that wait for them. */
import { progressText, quantity } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { responsesOf } from './cluster-text.js';
import { collectStatus } from './status-command.js';

/** A member that is down delays the command by no more than this. */
const RESPONSE_MS = 1_000;
const FAULTS_MAX = 5;

/** The steps of the nodes that have any, by node id. Nodes that do not respond are left out. */
export async function collectSteps(
  open: OpenCluster,
  options: CallOptions,
): Promise<ReadonlyMap<string, string>> {
  const timeoutMs = Math.min(options.timeoutMs, RESPONSE_MS);
  const reports = await collectStatus(open, { ...options, timeoutMs }).catch(() => []);
  const busy = responsesOf(reports).filter(({ steps }) => steps.length > 0);
  return new Map(busy.map(({ nodeId, steps }) => [nodeId, stepsText(steps)]));
}

/**
 * Adds the nodes' faults to the error of a command that could not go on. The node that responded
 * often knows only that it waits, while the cause, such as a full disk, is on another node.
 */
export async function withFaults(
  open: OpenCluster,
  options: CallOptions,
  error: unknown,
): Promise<unknown> {
  if (!(error instanceof CommandError)) return error;
  const { exitCode, message } = error;
  if (exitCode !== exitCodes.unavailable && exitCode !== exitCodes.unknownOutcome) return error;
  const timeoutMs = Math.min(options.timeoutMs, RESPONSE_MS);
  const reports = await collectStatus(open, { ...options, timeoutMs }).catch(() => []);
  const faults = reports.flatMap(({ nodeId, response }) => {
    if ('error' in response) return `Node ${nodeId} does not respond.`;
    const { problems = [], warnings = [] } = response.health ?? {};
    if (problems.length === 0) return warnings;
    return [`Node ${nodeId} is not ready: ${problems.join('; ')}.`, ...warnings];
  });
  if (faults.length === 0) return error;
  if (faults.length > FAULTS_MAX) faults.splice(FAULTS_MAX, Infinity, 'See cashe status for more.');
  return new CommandError(exitCode, `${message}. ${faults.join(' ')}`, { cause: error });
}

function stepsText(steps: StatusResponse['steps']): string {
  const more = steps.length > 1 ? `, and ${quantity(steps.length - 1, 'more shard')}` : '';
  return `${progressText(steps[0]!)}${more}`;
}

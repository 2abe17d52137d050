/** What the nodes report while they start or catch up. */
import { progressText, quantity } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { responsesOf } from './cluster-text.js';
import { collectStatus } from './status-command.js';

/** A member that is down delays the command by no more than this. */
const RESPONSE_MS = 1_000;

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

function stepsText(steps: StatusResponse['steps']): string {
  const more = steps.length > 1 ? `, and ${quantity(steps.length - 1, 'more group')}` : '';
  return `${progressText(steps[0]!)}${more}`;
}

/** Reports a connection's requests and replies to the metrics, the statistics and the logs. */
import { type Bytes, WOKEN_COMMAND } from '@cashe/codec';
import { realClock } from '../../system/real-time.js';
import type { PendingUnit } from './pending-unit.js';
import type { PipelineOwner } from './pipeline-owner.js';
import type { RequestSender } from './request-sender.js';

/** The first byte of an error reply. */
const MINUS = 0x2d;

/** Returns how long the request took. */
export function reportRequest(
  owner: PipelineOwner,
  { isQuery, startedMs }: RequestSender,
  first: PendingUnit,
  code: string,
): number {
  const { reporter, limits, slowLog } = owner.port;
  const durationMs = realClock.nowMs() - startedMs;
  reporter?.responded(isQuery ? 'read' : 'write', code, durationMs);
  if (durationMs < limits.slowMs) return durationMs;
  const { origin, name: clientName } = owner;
  const sent = first.commands[0] ?? ['exec'];
  const args = sent[0] === WOKEN_COMMAND ? sent.slice(2) : sent;
  slowLog.add({ wallMs: realClock.wallMs(), durationMs, args, origin, clientName });
  return durationMs;
}

export function reportReply(
  owner: PipelineOwner,
  { isTransaction, commands, key, statistics }: PendingUnit,
  reply: Bytes,
  durationMs: number,
): void {
  if (statistics !== undefined) statistics.totalMs += durationMs;
  if (reply.charCodeAt(0) !== MINUS) return;
  const command = isTransaction ? 'exec' : (statistics?.name ?? commands[0]?.[0]?.toLowerCase());
  owner.port.limitLog.failed(reply, { command, key }, owner.origin);
  if (statistics === undefined) return;
  statistics.failed += 1;
  owner.port.statistics.countError(reply);
}

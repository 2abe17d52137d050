/** `cashe split`: starts a split, or shows its plan. */
import { durationText, sizeText } from '@cashe/codec/units';
import { PlanSplitResponse, type SplitGroupRequest } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { table } from '../../io/table.js';
import type { SplitOptions } from '../../program/actions.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

export async function split(
  open: OpenCluster,
  io: Io,
  given: SplitGroupRequest,
  options: CallOptions & SplitOptions,
): Promise<number> {
  const request = { ...given, into: given.into || undefined };
  if (options.dryRun) {
    const plan = await withCluster(open, options, (api) => api.planSplit(request));
    const json = (): string => `${JSON.stringify(PlanSplitResponse.toJSON(plan), null, 2)}\n`;
    await io.write(options.json ? json() : planText(plan));
    return exitCodes.ok;
  }
  if (options.json) throw new CommandError(exitCodes.usage, 'split: --json needs --dry-run');
  const { failures, groups } = await withCluster(open, options, async (api) => {
    // The split reports any error.
    const plan = await api.planSplit(request).catch(() => undefined);
    return { failures: plan?.failures ?? [], ...(await api.splitGroup(request)) };
  });
  const to = groups.length === 1 ? `shard ${groups[0]}` : `shards ${groups.join(', ')}`;
  await io.write(`keys of shard ${request.group} move to ${to}: see cashe groups for progress\n`);
  if (failures.length > 0) {
    const warning =
      'cashe: warning: these commands now fail; cashe merge --shards 1 undoes the split';
    for (const line of [warning, ...failures.map((one) => `  ${one}`)]) io.printError(line);
  }
  return exitCodes.ok;
}

function planText(plan: PlanSplitResponse): string {
  const { failures, group, keyGroups, observedMs, pipelines, shards, warnings } = plan;
  const shardRows = shards.map(({ bytes, firstSlot, keys, lastSlot }) => {
    return [`${firstSlot}-${lastSlot}`, `${keys}`, sizeText(bytes)];
  });
  const groupRows = keyGroups.map(({ bytes, keys, learned, patterns, slot }) => {
    return [`${slot}`, `${keys}`, sizeText(bytes), learned ? 'learned' : 'configured', patterns];
  });
  const verdict = failures.length === 0 ? 'none would fail' : 'these would fail:';
  const findings = [
    observedMs === 0
      ? 'no commands have been observed'
      : `commands have been observed for ${durationText(observedMs)}; ${verdict}`,
    ...failures.map((failure) => `  ${failure}`),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...(pipelines ? [`note: ${pipelines}`] : []),
  ];
  const sections = [
    `shard ${group} would be split into ${shards.length} shards`,
    table(['SLOTS', 'KEYS', 'SIZE'], shardRows),
    groupRows.length === 0
      ? 'no key groups'
      : table(['SLOT', 'KEYS', 'SIZE', 'SOURCE', 'KEY GROUP'], groupRows),
    findings.join('\n'),
  ];
  return `${sections.map((section) => section.trimEnd()).join('\n\n')}\n`;
}

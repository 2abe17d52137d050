/** The note in `cashe status` for a cluster whose `cache.max_bytes` was chosen before 0.5.0. */
import { FeatureFormat } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';

const MIB = 1024 * 1024;

/** Empty unless a node suggests a higher limit. The node with the least memory decides. */
export function cacheLimitText(responses: readonly StatusResponse[]): string {
  const suggested = responses.flatMap(({ suggestedBytesMax }) => suggestedBytesMax || []);
  if (suggested.length === 0) return '';
  const isUpgraded = responses.every(
    ({ formatVersionMax, members }) =>
      formatVersionMax >= FeatureFormat.fullMemory && members.length <= responses.length,
  );
  const when = isUpgraded ? '' : 'once all members are upgraded, ';
  const limit = `${Math.floor(Math.min(...suggested) / MIB)}MiB`;
  return `the nodes can hold more: ${when}run cashe config set cache.max_bytes ${limit}`;
}

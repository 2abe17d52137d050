/**
 * Warns when a node's configured cluster settings differ from the cluster's. Configured values
 * apply only at bootstrap. After that, the replicated values take precedence.
 */

import type { Logger } from '@cashe/host';
import type { GivenSettings } from '../../config/options.js';
import { bytesText } from '../../config/values.js';
import type { Pausing } from './admission.js';
import { type LeaderCalls, queryLeader } from './leader-query.js';
import { settingDifferences } from './records.js';

/** Runs the check once the node is serving. `suggest` returns a higher `cache.max_bytes`, or 0. */
export function checkSettings(
  calls: LeaderCalls,
  { id, settings }: { readonly id: string; readonly settings: GivenSettings },
  pausing: Pausing,
  log: Pick<Logger, 'warn' | 'info'>,
  suggest?: (bytesMax: number) => number,
): void {
  if (!suggest && Object.values(settings).every((value) => value === undefined)) return;
  queryLeader(calls, id, { kind: 'getSettings' }, pausing, (response) => {
    if (response.result !== 'settings') return;
    for (const difference of settingDifferences(settings, response.settings)) {
      log.warn('configured setting overridden by the cluster', { difference });
    }
    const { bytesMax } = response.settings;
    const suggested = suggest?.(bytesMax) ?? 0;
    if (suggested === 0) return;
    const command = `cashe config set cache.max_bytes ${bytesText(suggested)}`;
    log.info('cache.max_bytes may be raised once all members are upgraded', { bytesMax, command });
  });
}

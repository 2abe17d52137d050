/**
 * R25: what a start states of the replicated settings is a wish for a cluster that is founded.
 * Where an existing one has something else, that counts, and the operator is told.
 */

import { type AdminResponse, byNode, type Calls, type Logger } from '@cashe/host';
import type { GivenSettings } from '../../config/options.js';
import { type Pausing, pause } from './admission.js';
import { settingDifferences } from './records.js';

const ASK_MS = 10_000;
const AGAIN_MS = 100;

/**
 * Warns once this node serves. What is stated is compared with what the leader has: a log that was
 * just read back may end before the latest change.
 */
export function checkSettings(
  calls: Pick<Calls, 'admin' | 'serving' | 'onServing'>,
  { id, settings }: { readonly id: string; readonly settings: GivenSettings },
  pausing: Pausing,
  log: Pick<Logger, 'warn'>,
): void {
  if (Object.values(settings).every((value) => value === undefined)) return;
  let isAsking = false;
  const ask = async (): Promise<void> => {
    if (isAsking) return;
    isAsking = true;
    while (calls.serving() && !pausing.signal.aborted) {
      const answer = await leadersResponse(calls, id);
      if (answer.result === 'settings') {
        stop();
        for (const difference of settingDifferences(settings, answer.settings)) {
          log.warn('a stated setting is not in force', { difference });
        }
        return;
      }
      // Refused at once while the leader is heard but not yet reached.
      await pause(pausing, AGAIN_MS, pausing.signal);
    }
    isAsking = false;
  };
  const stop = calls.onServing((serving) => {
    if (serving) void ask();
  });
}

function leadersResponse(calls: Pick<Calls, 'admin'>, id: string): Promise<AdminResponse> {
  return new Promise((resolve) => {
    calls.admin({ kind: 'getSettings' }, byNode(id), ASK_MS, resolve);
  });
}

/** The CONFIG parameter `notify-keyspace-events`, which is a replicated setting. */
import { formatKeyspaceEvents, parseKeyspaceEvents } from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import type { AdminResponse, Calls } from '@cashe/host';
import { realScheduler } from '../../real-time.js';
import { expectResponse } from '../shared/admin-calls.js';
import type { ConfigParameter } from './commands/config.js';

const CHANGE_MS = 10_000;
/** How long CONFIG SET waits for this node to apply the change, so that CONFIG GET shows it. */
const APPLY_MS = 1000;
const NAME = 'notify-keyspace-events';

export function keyspaceEventsParameter(calls: Calls): ConfigParameter {
  const current = (): number => calls.status().settings?.notifyKeyspaceEvents ?? 0;
  const applied = (flags: number): Promise<void> =>
    new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        unsubscribe();
        resolve();
      };
      const timer = realScheduler.after(APPLY_MS, finish);
      const unsubscribe = calls.onTopology(() => current() === flags && finish());
      if (current() === flags) finish();
    });
  return {
    name: NAME,
    get: () => formatKeyspaceEvents(current()),
    set: async ({ origin }, letters) => {
      const flags = parseKeyspaceEvents(letters);
      if (flags === undefined) {
        throw new CommandError(
          `ERR CONFIG SET failed (possibly related to argument '${NAME}') - ` +
            "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.",
        );
      }
      const call = { kind: 'changeSettings', changes: { notifyKeyspaceEvents: flags } } as const;
      const response = await new Promise<AdminResponse>((resolve) => {
        calls.admin(call, origin, CHANGE_MS, resolve);
      });
      expectResponse(response, 'settings');
      await applied(flags);
    },
  };
}

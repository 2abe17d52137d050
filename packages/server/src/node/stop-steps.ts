import type { Logger } from '@cashe/host';
import { errorText } from '../system/errors.js';

type Step = 'calls' | 'replicas' | 'ports' | 'storage';

/** Releases have promised two messages for each step, and an alert may match either exactly. */
const failures: Record<Step, readonly string[]> = {
  calls: ['could not finish the calls in flight', 'not calls drained'],
  replicas: ['could not stop the replicas', 'not replicas stopped'],
  ports: ['could not close the ports', 'not ports closed'],
  storage: ['could not close the storage', 'not storage closed'],
};

/** Runs one step of a node's shutdown. A failure is only logged, so that the later steps run. */
export async function attemptStop(
  log: Pick<Logger, 'error'>,
  step: Step,
  run: () => Promise<void>,
): Promise<void> {
  try {
    await run();
  } catch (error) {
    for (const message of failures[step]) log.error(message, { error: errorText(error) });
  }
}

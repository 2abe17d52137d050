import type { Cluster } from '@cashe/host';
import { realScheduler } from '../real-time.js';

/** How long shutdown waits for the WAL write in flight. */
const LAST_WRITE_MS = 5_000;

/** Waits for the WAL write in flight after the host has stopped. Rejects on a timeout. */
export function lastWrite(cluster: Cluster): Promise<void> {
  return new Promise((resolve, reject) => {
    const late = new Error(`the disk has not responded for ${LAST_WRITE_MS} ms`);
    const timer = realScheduler.after(LAST_WRITE_MS, () => reject(late));
    cluster.host.commit.whenIdle(() => {
      timer.cancel();
      resolve();
    });
  });
}

/** The iterator form of a consumer. */

import { CasheError, checkedOptions, watchSignal } from '@cashe/engine/api';
import { abortedError } from '../../calls/callers.js';
import { endable } from '../../calls/iterators.js';
import type { Text } from '../typed/arguments.js';
import type { Job } from '../typed/command-types.js';
import type { ConsumeOptions } from '../typed/consume-types.js';
import { Consumer, type ConsumerPorts, closedError } from './consumer.js';
import { ENTRIES_PER_PAGE } from './group.js';
import type { Lease } from './leases.js';
import { consumerTables } from './options.js';
import { UnsettledEntries } from './unsettled-entries.js';

const ENTRIES_PER_READ = 100;
/** Programs store and clone entries, so these members, which are not data, are not enumerable. */
const HIDDEN: PropertyDescriptorMap = {
  signal: { enumerable: false },
  commit: { enumerable: false },
  retry: { enumerable: false },
};

export function consume(
  ports: ConsumerPorts,
  key: Text,
  options: ConsumeOptions,
): AsyncGenerator<Job, void> {
  const wasClosed = ports.closing.aborted;
  return endable((ended) => jobsOf(ports, key, options, wasClosed, ended.signal));
}

async function* jobsOf(
  ports: ConsumerPorts,
  key: Text,
  given: ConsumeOptions,
  wasClosed: boolean,
  ended: AbortSignal,
): AsyncGenerator<Job, void> {
  const options = checkedOptions(given, consumerTables.consume);
  if (wasClosed) throw closedError();
  // With `maxDeliveries`, fetch one entry at a time: a crash would use up one delivery of every
  // prefetched entry.
  const { count = options.maxDeliveries === undefined ? ENTRIES_PER_READ : 1 } = options;
  const signal = options.signal ?? ports.signal;
  const pageSize = count > 0 ? count : ENTRIES_PER_PAGE;
  const claimable = options.maxDeliveries === undefined ? pageSize : 1;
  const consumer = new Consumer(ports, key, options, false);
  const unsettled = new UnsettledEntries(consumer, ports.time);
  /** The entry that the application's loop body is processing, while the generator is suspended. */
  let current: Lease | undefined;
  let released: Promise<void> | undefined;
  const finish = async (): Promise<void> => {
    consumer.runs.clear();
    await consumer.returnUnstarted();
    await consumer.leave();
  };
  watchSignal(ended, () => consumer.stop());
  // The application may never call `next` again, so clean up now. If the loop body is still working
  // on an unsettled entry, return only the unstarted entries.
  watchSignal(consumer.stopping, () => {
    if (current === undefined || ports.closing.aborted) return;
    released = consumer.isSettled(current) ? finish() : consumer.returnUnstarted();
    released.catch(() => undefined);
  });
  try {
    for (;;) {
      const next = await consumer.next(count, claimable);
      if (next === undefined) break;
      const [job, lease] = next;
      let handedBack: Promise<void> | undefined;
      const timeOut = (error: CasheError): void => {
        handedBack = handBack(consumer, job, lease, error, lease === current);
        lease.lost.abort(error);
      };
      consumer.runs.begin(lease, timeOut);
      current = lease;
      unsettled.isLoopBusy = true;
      yield Object.defineProperties(job, HIDDEN);
      current = undefined;
      unsettled.isLoopBusy = false;
      unsettled.keep(lease, options.timeoutMs === undefined ? timeOut : undefined);
      await handedBack;
      await unsettled.room();
    }
    if (signal?.aborted) throw abortedError(signal, undefined);
  } catch (error) {
    const isClosed = error instanceof CasheError && error.code === 'CLOSED';
    if (!isClosed || !ports.closing.aborted) throw error;
  } finally {
    current = undefined;
    await released;
    await finish();
  }
}

/**
 * Hands a timed-out entry back to the group. If the loop body `hangs` on that entry, also returns
 * the prefetched entries, so that other consumers can take them.
 */
async function handBack(
  consumer: Consumer,
  job: Job,
  lease: Lease,
  error: Error,
  hangs: boolean,
): Promise<void> {
  consumer.report(error, job.id);
  const retried = consumer.isSettled(lease) ? undefined : job.retry({ reason: String(error) });
  await Promise.all([retried, hangs && consumer.returnUnstarted()]).catch((cause: unknown) =>
    consumer.report(cause, job.id),
  );
}

/** The iterator form of a consumer. */
import { abortedError } from '../../api/callers.js';
import { CasheError } from '../../core/error.js';
import { checkedOptions } from '../../core/option-check.js';
import type { Text } from '../typed/types.js';
import type { Job } from '../types.js';
import { Consumer, type ConsumerPorts, closedError } from './consumer.js';
import { ENTRIES_PER_PAGE } from './group.js';
import type { Lease } from './leases.js';
import { consumerTables } from './options.js';
import type { ConsumeOptions } from './types.js';

const ENTRIES_PER_READ = 100;
/** Programs store and clone entries, so these members, which are not data, are not enumerable. */
const HIDDEN: PropertyDescriptorMap = {
  signal: { enumerable: false },
  commit: { enumerable: false },
  retry: { enumerable: false },
};

export async function* consume(
  ports: ConsumerPorts,
  key: Text,
  given: ConsumeOptions,
  wasClosed: boolean,
): AsyncGenerator<Job, void> {
  const options = checkedOptions(given, consumerTables.consume);
  if (wasClosed) throw closedError();
  // After a crash, entries that were fetched ahead would each have used up a delivery.
  const { count = options.maxDeliveries === undefined ? ENTRIES_PER_READ : 1 } = options;
  const signal = options.signal ?? ports.signal;
  const pageSize = count > 0 ? count : ENTRIES_PER_PAGE;
  const claimable = options.maxDeliveries === undefined ? pageSize : 1;
  const consumer = new Consumer(ports, key, options, false);
  try {
    for (;;) {
      const next = await consumer.next(count, claimable);
      if (next === undefined) break;
      const [job, lease] = next;
      let handedBack: Promise<void> | undefined;
      consumer.runs.begin(lease, (error) => {
        handedBack = handBack(consumer, job, lease, error);
      });
      yield options.enumerableMembers ? job : Object.defineProperties(job, HIDDEN);
      consumer.runs.end(lease);
      await handedBack;
      // A loop that moves on without `ack` leaves the entry to be claimed.
      consumer.leases.release(lease);
    }
    if (signal?.aborted) throw abortedError(signal, undefined);
  } catch (error) {
    const isClosed = error instanceof CasheError && error.code === 'CLOSED';
    if (!isClosed || !ports.closing.aborted) throw error;
  } finally {
    consumer.runs.clear();
    await consumer.returnUnstarted();
    await consumer.leave();
  }
}

/** Lets other consumers have all the entries of a loop that hangs. */
async function handBack(consumer: Consumer, job: Job, lease: Lease, error: Error): Promise<void> {
  consumer.report(error, job.id);
  const retried = consumer.isSettled(lease) ? undefined : job.retry({ reason: String(error) });
  await Promise.all([retried, consumer.returnUnstarted()]).catch((cause: unknown) =>
    consumer.report(cause, job.id),
  );
}

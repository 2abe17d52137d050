/** The process of one client. It loads only that client's code, which its peak memory includes. */
import { peakResidentBytes } from '../common/thread-time.js';
import { type LoadResult, runLoad } from '../load/load.js';
import { serveRequests } from '../load/serve-requests.js';
import type { Calls } from './calls.js';
import type { Case } from './cases.js';
import { type Job, jobOf } from './jobs.js';

export interface ClientChoice {
  readonly kind: 'etcd3' | 'generated' | 'sdk';
  /** The leader comes first. */
  readonly endpoints: readonly string[];
  /** The checkout of the SDK, unless it is this one. */
  readonly checkout?: string | undefined;
}

export interface JobRequest {
  readonly client: ClientChoice;
  readonly one: Case;
  readonly seconds: number;
}

export interface JobResult extends LoadResult {
  readonly peakBytes: number;
}

async function open({ kind, endpoints, checkout }: ClientChoice): Promise<Calls> {
  switch (kind) {
    case 'etcd3':
      return (await import('./etcd3-calls.js')).etcd3Calls(endpoints[0]!);
    case 'generated':
      return (await import('./generated-calls.js')).generatedCalls(endpoints);
    case 'sdk':
      return (await import('./sdk-calls.js')).sdkCalls(endpoints, checkout);
  }
}

let calls: Calls | undefined;
const jobs = new Map<string, Job>();

// The first run of a case connects and fills, so it must be a warm-up.
serveRequests(async ({ client, one, seconds }: JobRequest): Promise<JobResult> => {
  calls ??= await open(client);
  let job = jobs.get(one.name);
  if (job === undefined) {
    job = jobOf(calls, one, `${client.kind.slice(0, 3)}/${one.name}/`);
    jobs.set(one.name, job);
    await job.fill?.();
  }
  const end = await job.begin?.();
  const result = await runLoad({ callers: one.callers, seconds, keys: job.keys }, job.op);
  await end?.();
  return { ...result, peakBytes: peakResidentBytes(process) };
});

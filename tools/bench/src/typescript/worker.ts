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

class JobWorker {
  readonly #jobs = new Map<string, Job>();
  #calls: Calls | undefined;

  /** The first run of a case also connects and fills, so it must be a warm-up. */
  async run({ client, one, seconds }: JobRequest): Promise<JobResult> {
    this.#calls ??= await open(client);
    let job = this.#jobs.get(one.name);
    if (job === undefined) {
      // The prefixes have one length, so that every client sends as many bytes.
      job = jobOf(this.#calls, one, `${client.kind.slice(0, 3)}/${one.name}/`);
      this.#jobs.set(one.name, job);
      await job.fill?.();
    }
    const end = await job.begin?.();
    const result = await runLoad({ callers: one.callers, seconds, keys: job.keys }, job.op);
    await end?.();
    return { ...result, peakBytes: peakResidentBytes(process) };
  }
}

const worker = new JobWorker();
serveRequests((request: JobRequest) => worker.run(request));

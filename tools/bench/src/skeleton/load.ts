/**
 * Load generator for the skeleton (a baseline that does only Cashe's networking and fsyncs), run as
 * `load.js LEADER...`. It sends as few messages as possible: all calls from one event loop
 * iteration go in a single message per leader.
 */
import { runLoad } from '../load/load.js';
// The resource usage probe is imported here rather than preloaded with --import. If preloaded, it
// would start reading IPC messages before this module listens, and early load requests would be
// lost.
import '../cluster/node-probe.js';
import { frameOf, openStream } from './frames.js';

/** An IPC request from the parent process to run one load. The response is a `LoadResult`. */
export interface SkeletonRun {
  readonly op: 'set' | 'get';
  readonly callers: number;
  readonly valueBytes: number;
  readonly seconds: number;
}

/** Per-op overhead in addition to the value: the key and framing. */
const opBytes = 24;

class SkeletonClient {
  readonly #streams: readonly ReturnType<typeof openStream>[];
  readonly #sent: (() => void)[] = [];
  readonly #calls: (() => void)[] = [];
  #pendingResponses = 0;

  constructor(leaders: readonly string[]) {
    this.#streams = leaders.map(openStream);
    for (const stream of this.#streams) stream.on('data', () => this.#onResponse());
  }

  call({ op, valueBytes }: SkeletonRun): Promise<void> {
    return new Promise((resolve) => {
      if (this.#calls.length === 0) process.nextTick(() => this.#send(op === 'set', valueBytes));
      this.#calls.push(resolve);
    });
  }

  #onResponse(): void {
    this.#pendingResponses -= 1;
    if (this.#pendingResponses === 0) for (const settle of this.#sent.splice(0)) settle();
  }

  #send(isWrite: boolean, valueBytes: number): void {
    const { length } = this.#calls;
    const streams = this.#streams.slice(0, length);
    const count = Math.ceil(length / streams.length);
    this.#sent.push(...this.#calls.splice(0));
    this.#pendingResponses += streams.length;
    const responseBytes = isWrite ? 0 : count * valueBytes;
    const head = { isWrite, isCopy: false, number: 0, responseBytes };
    const frame = frameOf(head, count * (opBytes + (isWrite ? valueBytes : 0)));
    for (const stream of streams) stream.write(frame);
  }
}

const client = new SkeletonClient(process.argv.slice(2));
process.on('message', ({ id, run }: { readonly id: number; readonly run?: SkeletonRun }) => {
  if (run === undefined) return;
  runLoad({ ...run, keys: [''] }, () => client.call(run)).then(
    (value) => process.send?.({ id, value }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
// node-probe.ts unrefs the IPC channel. Ref it again, so that this process stays alive while it
// waits for requests.
process.channel?.ref();
process.once('disconnect', () => process.exit());

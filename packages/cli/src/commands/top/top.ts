/** `cashe top`: polls the cluster overview, and draws it or prints it. */
import { setTimeout } from 'node:timers/promises';
import type { GetOverviewResponse } from '@cashe/proto';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { messageOf, withNode } from '../../connection/with-node.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { FullScreen } from './full-screen.js';
import { type TopOptions, type TopView, topViews } from './top-command.js';
import { totalOf } from './top-lists.js';
import { topLines } from './top-text.js';

const POLL_MS = 1_000;
/** The request timeout. It exceeds the time that the queried node waits for another member. */
const RESPONSE_MS = 3_000;
const SPARKLINE_SECONDS = 60;
const SAMPLE_KEYS_MIN = 10_000;
const PRINTED_SIZE = { columns: Number.POSITIVE_INFINITY, rows: Number.POSITIVE_INFINITY };

type Seen = GetOverviewResponse | { readonly error: string };

export async function top(open: OpenCluster, io: Io, options: TopOptions): Promise<number> {
  const poller = new Poller(open, options);
  try {
    // Only a failure of the first poll is fatal.
    let first = await poller.first();
    if (io.screen !== undefined && !options.json)
      return await draw(io, poller, first, options.view);
    // The first request starts the nodes' scans, whose estimates are much better a moment later.
    const examined = first.samples?.keysExamined ?? 0;
    if (!options.watch && examined < Math.min(SAMPLE_KEYS_MIN, totalOf(first, 'entries') / 2)) {
      const second = await poller.next();
      if (!('error' in second)) first = second;
    }
    const print = (seen: Seen): Promise<void> =>
      io.write(
        options.json ? jsonOf(seen) : `${linesOf(seen, PRINTED_SIZE, options.view).join('\n')}\n\n`,
      );
    await print(first);
    if (!options.watch) return first.problems.length === 0 ? exitCodes.ok : exitCodes.negative;
    while (!io.isStdoutClosed) await print(await poller.next());
    return exitCodes.ok;
  } finally {
    poller.close();
  }
}

async function draw(
  io: Io,
  poller: Poller,
  first: GetOverviewResponse,
  firstView?: TopView,
): Promise<number> {
  let view = firstView;
  const choose = (key: string): void => {
    view = topViews.find((name) => name[0] === key) ?? view;
  };
  let seen: Seen | undefined = first;
  const screen = new FullScreen(io, (size) =>
    seen === undefined ? [] : linesOf(seen, size, view),
  );
  let interrupt = (): void => undefined;
  try {
    screen.open(() => interrupt(), choose);
    while (seen !== undefined && !screen.isQuit) {
      await screen.draw();
      seen = await new Promise<Seen | undefined>((resolve, reject) => {
        interrupt = () => resolve(undefined);
        poller.next().then(resolve, reject);
      });
    }
    return exitCodes.ok;
  } finally {
    screen.close();
  }
}

function linesOf(
  seen: Seen,
  size: Parameters<typeof topLines>[1],
  view?: TopView,
): readonly string[] {
  return topLines('error' in seen ? `no node responds: ${seen.error}` : seen, size, view);
}

/** Formats one line of JSON, and escapes characters that JSON allows but a terminal interprets. */
function jsonOf(seen: Seen): string {
  const escaped = JSON.stringify(seen).replace(
    /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  return `${escaped}\n`;
}

function explainOldNode(error: unknown): never {
  if (!(error instanceof CommandError && error.code === 'UNIMPLEMENTED')) throw error;
  if (error.message.includes('Raft port')) throw error;
  const advice = "this node's release has no overview: use an upgraded node, or cashe status";
  throw new CommandError(error.exitCode, `${error.message}; ${advice}`);
}

/** Keeps one connection, and fails over to the other endpoints and members when it fails. */
class Poller {
  readonly #open: OpenCluster;
  readonly #options: TopOptions;
  readonly #closed = new AbortController();
  #endpoints: readonly string[];
  #api: ClusterApi | undefined;
  #clusterId = '';
  #polledMs = 0;

  constructor(open: OpenCluster, options: TopOptions) {
    this.#open = open;
    this.#options = options;
    this.#endpoints = options.endpoints;
  }

  async first(): Promise<GetOverviewResponse> {
    const overview = await withNode(this.#open, this.#options, (api) => this.#send(api)).catch(
      explainOldNode,
    );
    const members = overview.nodes.map(({ clientAddress }) => clientAddress);
    this.#endpoints = [...new Set([...this.#endpoints, ...members])];
    this.#clusterId = overview.clusterId;
    return overview;
  }

  async next(): Promise<Seen> {
    const { signal } = this.#closed;
    const waitMs = Math.max(0, this.#polledMs + POLL_MS - performance.now());
    await setTimeout(waitMs, undefined, { signal });
    const timeoutMs = Math.min(this.#options.timeoutMs, RESPONSE_MS);
    const failures: string[] = [];
    while (failures.length < this.#endpoints.length) {
      signal.throwIfAborted();
      const [endpoint = '', ...others] = this.#endpoints;
      this.#api ??= this.#open(endpoint, { ...this.#options, timeoutMs });
      try {
        const overview = await this.#send(this.#api);
        // Behind a port mapping, a member's advertised address may lead to another cluster.
        if (this.#clusterId === '' || overview.clusterId === this.#clusterId) return overview;
        failures.push(`${endpoint}: the node belongs to another cluster`);
      } catch (error) {
        if (error instanceof CommandError && error.exitCode === exitCodes.refused) throw error;
        failures.push(messageOf(error));
      }
      this.#api.close();
      this.#api = undefined;
      this.#endpoints = [...others, endpoint];
    }
    return { error: failures.join('; ') };
  }

  close(): void {
    this.#closed.abort();
    this.#api?.close();
  }

  #send(api: ClusterApi): Promise<GetOverviewResponse> {
    this.#polledMs = performance.now();
    const historySeconds = this.#options.json ? 1 : SPARKLINE_SECONDS;
    return api.getOverview({ historySeconds, samples: true });
  }
}

/** `cashe status`: collects the status of all members, once or continuously with `--watch`. */

import { printable, quantity } from '@cashe/codec';
import { Role, StatusResponse } from '@cashe/proto';
import { errorText } from '@cashe/server/calls';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import {
  hasSeveralGroups,
  hasSeveralShards,
  leaderOf,
  type NodeReport,
  responsesOf,
  statusText,
} from './cluster-text.js';
import { ClusterWatch } from './cluster-watch.js';
import { type Tolerance, toleranceOf } from './failure-tolerance.js';
import {
  confirmedOutages,
  findOutages,
  type Layout,
  localLayout,
  metaLayout,
  type Outage,
  outagesText,
} from './outages.js';
import { movesText } from './progress-text.js';
import { heldSplits } from './split-hold-text.js';
import { waitForCluster } from './status-wait.js';

/** ANSI (ECMA-48) control sequences. */
const CLEAR = '\x1b[2J';
const HOME = '\x1b[H';
const END_OF_LINE = '\x1b[K';
const END_OF_SCREEN = '\x1b[J';

export interface StatusFlags {
  readonly json: boolean;
  /** Prints one line per replica, even in a sharded cluster. */
  readonly replicas: boolean;
  /** Refreshes the output until the process is interrupted. */
  readonly watch: boolean;
  /** The exit code ignores what the nodes report about their health. */
  readonly ignoreHealth?: boolean | undefined;
  /** Waits up to this many seconds for the cluster to be ready. */
  readonly wait?: number | undefined;
}

export async function showStatus(
  open: OpenCluster,
  io: Io,
  options: CallOptions & StatusFlags,
): Promise<number> {
  if (options.watch) return watchStatus(open, io, options);
  const poll = async (): Promise<Availability & { readonly reports: NodeReport[] }> => {
    const reports = await collectStatus(open, options);
    return { reports, ...(await availabilityOf(open, options, reports)) };
  };
  const waited =
    options.wait === undefined ? undefined : await waitForCluster(poll, io, options.wait);
  const { reports, ...availability } = waited?.seen ?? (await poll());
  const text = options.json
    ? `${JSON.stringify(documentOf(reports, availability), null, 2)}\n`
    : await textOf(open, options, reports, availability);
  await io.write(text);
  if (waited !== undefined) {
    if (waited.pending === undefined) return exitCodes.ok;
    io.printError(`the cluster is not ready after ${options.wait} s: ${waited.pending}`);
    return exitCodes.negative;
  }
  const isHealthy = options.ignoreHealth || responsesOf(reports).every(({ health }) => !health);
  const isOk = isHealthy && availability.outages.length === 0 && allServe(reports);
  return isOk ? exitCodes.ok : exitCodes.negative;
}

/**
 * Only a failure of the first poll is fatal. Later failures are displayed, and polling continues.
 */
async function watchStatus(
  open: OpenCluster,
  io: Io,
  options: CallOptions & StatusFlags,
): Promise<number> {
  const watch = new ClusterWatch(open, options);
  const show = options.json ? documentsTo(io) : textsTo(io);
  let isFirst = true;
  try {
    for (;;) {
      const seen = await watch
        .poll(async (through, via) => {
          const reports = await collectStatus(through, via);
          const availability = await availabilityOf(through, via, reports);
          const shown = { ...options, ...via };
          const text = options.json ? '' : await textOf(through, shown, reports, availability);
          return { reports, availability, text };
        })
        .catch((error: unknown) => {
          if (isFirst) throw error;
          return { error: errorText(error) };
        });
      isFirst = false;
      if ('reports' in seen) watch.learn(seen.reports.map(({ clientAddress }) => clientAddress));
      await show(seen);
      if (io.isStdoutClosed) return exitCodes.ok;
      await watch.changed();
    }
  } finally {
    watch.close();
  }
}

type Seen =
  | {
      readonly reports: readonly NodeReport[];
      readonly availability: Availability;
      readonly text: string;
    }
  | { readonly error: string };

function textsTo(io: Io): (seen: Seen) => Promise<void> {
  const screen = new Screen(io);
  return (seen) => screen.show('error' in seen ? `no node responds: ${seen.error}\n` : seen.text);
}

/** Fields that change although nothing happens in the cluster. */
const DRIFTING: ReadonlySet<string> = new Set(['uptimeMs', 'clusterTimeMs', 'diskFreeBytes']);

/** Prints one JSON document per line, whenever something else has changed. */
function documentsTo(io: Io): (seen: Seen) => Promise<void> {
  let last = '';
  return async (seen) => {
    const document = 'error' in seen ? seen : documentOf(seen.reports, seen.availability);
    const news = JSON.stringify(document, (name, value: unknown) =>
      DRIFTING.has(name) ? undefined : value,
    );
    if (news === last) return;
    last = news;
    await io.write(`${JSON.stringify(document)}\n`);
  };
}

const membersQueriedMax = 256;

/** Gets the member list from one node, then the status of every member. */
export async function collectStatus(
  open: OpenCluster,
  options: CallOptions,
): Promise<NodeReport[]> {
  return withCluster(open, options, async (entry) => {
    const first = await entry.status();
    const others = first.members.filter(({ nodeId }) => nodeId !== first.nodeId);
    const queries = others.slice(0, membersQueriedMax).map(async (member): Promise<NodeReport> => {
      const { nodeId, clientAddress } = member;
      const api = open([clientAddress], options);
      try {
        const response = await memberStatus(nodeId, first.clusterId, api, entry);
        return { nodeId, clientAddress, response };
      } catch (error) {
        return { nodeId, clientAddress, response: { error: errorText(error) } };
      } finally {
        api.close();
      }
    });
    const own = { nodeId: first.nodeId, clientAddress: first.clientAddress, response: first };
    const reports = [own, ...(await Promise.all(queries))];
    return reports.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  });
}

/**
 * Queries the member both directly and through `entry`, the node that supplied the member list, and
 * uses the first valid response. Behind a port mapping, the member's advertised address may be
 * unreachable or lead to another node.
 */
async function memberStatus(
  nodeId: string,
  clusterId: string,
  member: ClusterApi,
  entry: ClusterApi,
): Promise<StatusResponse> {
  const requests = [member.status(), entry.status(nodeId)].map(async (request) => {
    const response = await request;
    const isForeign = response.clusterId !== clusterId && response.clusterId !== '';
    if (response.nodeId === nodeId && !isForeign) return response;
    const cluster = isForeign ? ` of cluster ${response.clusterId}` : '';
    throw new Error(`node ${response.nodeId}${cluster} responds at its address`);
  });
  return Promise.any(requests).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
}

interface Availability {
  readonly outages: readonly Outage[];
  readonly tolerance: Tolerance | undefined;
  readonly layout?: Layout;
}

async function availabilityOf(
  open: OpenCluster,
  options: CallOptions,
  reports: readonly NodeReport[],
): Promise<Availability> {
  const responses = responsesOf(reports);
  if (!hasSeveralGroups(reports)) {
    const layout = metaLayout(responses);
    return {
      outages: findOutages(responses, layout),
      tolerance: toleranceOf(responses, layout),
      layout,
    };
  }
  // If the replica placement cannot be fetched, the table of nodes is still worth showing.
  const layout = await localLayout(open, options).catch(() => undefined);
  if (layout === undefined) return { outages: [], tolerance: undefined };
  const tolerance = toleranceOf(responses, layout);
  const replicas = responses.flatMap(({ groups }) => groups);
  const led = new Set(
    replicas.filter(({ role }) => role === Role.LEADER).map(({ group }) => group),
  );
  if (responses.length === reports.length && replicas.every(({ group }) => led.has(group))) {
    return { outages: [], tolerance, layout };
  }
  const outages = await confirmedOutages(responses, layout, async () =>
    responsesOf(await collectStatus(open, options)),
  );
  return { outages, tolerance, layout };
}

async function textOf(
  open: OpenCluster,
  options: CallOptions & Pick<StatusFlags, 'replicas'>,
  reports: readonly NodeReport[],
  { layout, outages, tolerance }: Availability,
): Promise<string> {
  const shown = { layout, showsReplicas: options.replicas };
  if (outages.length > 0) {
    return statusText(reports, { ...shown, moves: outagesText(outages) });
  }
  const isLeaving = responsesOf(reports).some(({ members }) => members.some((one) => one.leaving));
  const moves =
    hasSeveralGroups(reports) || isLeaving ? await rebalancingText(open, options, reports) : '';
  return statusText(reports, { ...shown, moves, tolerance });
}

/**
 * Only the leader of group 0 knows the rebalancing state, so skip the request if it has no leader.
 */
async function rebalancingText(
  open: OpenCluster,
  options: CallOptions,
  reports: readonly NodeReport[],
): Promise<string> {
  const responses = responsesOf(reports);
  if (leaderOf(responses) === undefined)
    return 'rebalancing state unknown: the meta group has no leader';
  try {
    return movesText(responses, await withCluster(open, options, (api) => api.listMembers()));
  } catch (error) {
    return `rebalancing state unknown: ${errorText(error)}`;
  }
}

function allServe(reports: readonly NodeReport[]): boolean {
  const responses = responsesOf(reports);
  const serving = responses.filter(({ waitingFor }) => waitingFor === '');
  return serving.length === reports.length && leaderOf(responses) !== undefined;
}

/**
 * Builds the JSON output. It is an array of nodes, so cluster-wide fields are repeated for each
 * node.
 */
function documentOf(
  reports: readonly NodeReport[],
  { outages, tolerance }: Availability,
): unknown[] {
  return reports.map(({ nodeId, clientAddress, response }) => {
    if ('error' in response) return { nodeId, clientAddress, error: response.error };
    return {
      ...(StatusResponse.toJSON(response) as object),
      splittingHeld: heldSplits(response, hasSeveralShards(reports)),
      survivesFailures: outages.length > 0 ? 0 : tolerance?.failures,
      unavailable: outages.length > 0 ? outages : undefined,
    };
  });
}

/** Redraws the terminal for `cashe status --watch`. */
class Screen {
  readonly #io: Io;
  #shown = '';

  constructor(io: Io) {
    this.#io = io;
  }

  /** Overwrites the previous text on a terminal, and appends elsewhere. Skips unchanged text. */
  async show(text: string): Promise<void> {
    if (text === this.#shown) return;
    const isFirst = this.#shown === '';
    this.#shown = text;
    const { screen } = this.#io;
    if (screen === undefined) {
      await this.#io.write(isFirst ? text : `\n${text}`);
      return;
    }
    const lines = fitToScreen(text.trimEnd().split('\n'), screen);
    const drawn = lines.map((line) => `${printable(line)}${END_OF_LINE}\n`).join('');
    await this.#io.write(Buffer.from(`${isFirst ? CLEAR : ''}${HOME}${drawn}${END_OF_SCREEN}`));
  }
}

/** Drops the lines that do not fit, because they would scroll the first lines off the screen. */
function fitToScreen(
  lines: readonly string[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  // Reserves one row for the cursor, and one for the count of omitted lines.
  let left = rows - 2;
  const shown = lines.findIndex((line) => {
    left -= Math.max(1, Math.ceil(line.length / columns));
    return left < 0;
  });
  if (shown < 0) return lines;
  return [...lines.slice(0, shown), `and ${quantity(lines.length - shown, 'line')} more`];
}

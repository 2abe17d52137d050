/** `GET /v1/cluster/overview`. Field names and meanings match `cluster.proto`. */
import type { FastifyInstance } from 'fastify';
import { HISTORY_SECONDS_MAX } from '../../telemetry/activity/activity.js';
import type { RouteParts } from './parts.js';
import {
  jsonResponse,
  named,
  objectOf,
  otherErrors,
  query,
  type Schema,
  timeout,
} from './schemas.js';

interface OverviewQuery {
  readonly history_seconds?: number;
  readonly samples?: boolean;
}

export function addOverviewRoute(scope: FastifyInstance, { node, served }: RouteParts): void {
  const overview = served.handle('getOverview', async (request, _reply, call) => {
    const { history_seconds: historySeconds = 0, samples = false } = request.query as OverviewQuery;
    return snakeCased(await node.overview.collect({ historySeconds, samples }, call));
  });
  scope.get('/cluster/overview', { schema }, overview);
}

function snakeCased(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(snakeCased);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      snakeCased(field),
    ]),
  );
}

const field = (type: string, description?: string): Schema => ({ type, description });
const text = (description?: string): Schema => field('string', description);
const integer = (description?: string): Schema => field('integer', description);
const flag = (description?: string): Schema => field('boolean', description);
const list = (items: Schema, description?: string): Schema => ({
  ...field('array', description),
  items,
});

/** An object whose properties are all required, except the given ones. */
function record(title: string, properties: Schema, ...optional: string[]): Schema {
  const required = Object.keys(properties).filter((name) => !optional.includes(name));
  return named(title, objectOf(properties, required));
}

const key = record('KeyName', {
  name: text(),
  escaped: flag('The key is not UTF-8, so `name` shows bytes as `\\xNN`.'),
  database: integer(),
});

const node = record('NodeOverview', {
  node_id: text(),
  client_address: text(),
  zone: text(),
  cordoned: flag(),
  leaving: flag(),
  reachable: flag('The node reported in time. Otherwise its measurements are 0.'),
  ready: flag('Its readiness checks pass.'),
  voter: flag('It votes in some group.'),
  leads: list(integer(), 'The groups that it leads.'),
  replicas: integer(),
  lag_entries: integer('The largest lag of its replicas.'),
  bytes: integer('Accounted bytes of all its replicas.'),
  resident_bytes: integer('Resident memory of its process.'),
  ops_per_second: integer(),
  version: text(),
  uptime_ms: integer(),
  outdated: flag('It responds, but its release is too old to report. Its measurements are 0.'),
});

const replica = {
  node_id: text(),
  voter: flag(),
  leaving: flag(),
  lag_entries: integer('Committed entries that it has not applied; absent if it did not report.'),
};

const shard = record('ShardOverview', {
  group: integer(),
  slots: integer('How many of the 1,024 slots it owns.'),
  leader: text('Empty if no node reports that it leads.'),
  term: integer(),
  entries: integer(),
  bytes: integer(),
  replicas: list(record('ReplicaOverview', replica, 'lag_entries')),
});

const point = record('ActivityPoint', {
  reads: integer(),
  writes: integer(),
  hits: integer(),
  misses: integer(),
  evictions: integer(),
  latency_p50_us: integer('Of the slowest node; 0 without requests.'),
  latency_p99_us: integer('Of the slowest node; 0 without requests.'),
  bytes: integer('Accounted bytes on the fullest node.'),
});

const pause = {
  node_id: text(),
  time_ms: integer(),
  duration_us: integer(),
  reason: text('`command`, `apply` or `transfer`.'),
  command: text('The name of the long command, if the reason is one.'),
  failed: flag('The command reached a limit and was rolled back.'),
};

const slowRequest = {
  time_ms: integer(),
  duration_us: integer(),
  commands: list(text(), 'Up to four distinct names of its ops and commands.'),
  ops: integer(),
  key,
};

const samples = record('Samples', {
  hot_keys: list(
    record('HotKey', { key, reads_per_minute: integer(), writes_per_minute: integer() }),
  ),
  largest_keys: list(record('LargeKey', { key, type: text(), bytes: integer() })),
  slow_requests: list(record('SlowRequest', slowRequest, 'key')),
  pauses: list(record('NodePause', pause), 'The latest pauses of the last hour, newest first.'),
  keys_examined: integer('How many keys the search for the largest has covered.'),
});

const response = {
  cluster_id: text(),
  node_id: text('The responding node.'),
  time_ms: integer('Its clock, in ms since 1970.'),
  problems: list(text(), 'What is wrong, one sentence each.'),
  moves: list(text(), 'The remaining rebalancing work.'),
  progress: objectOf({
    replicas_in_place: integer(),
    replicas_wanted: integer(),
    slots_moved: integer(),
    slots_to_move: integer(),
  }),
  bytes_max: integer('The cache limit of each node.'),
  nodes: list(node),
  shards: list(shard),
  history: list(point, 'One point per second, oldest first.'),
  samples,
};

const schema = {
  operationId: 'getOverview',
  summary: 'Returns the health and recent activity of the whole cluster',
  description: 'It needs no leader. Only keys that the caller may read are named.',
  querystring: query({
    timeout,
    history_seconds: {
      ...integer('The number of points to return; default 1.'),
      minimum: 1,
      maximum: HISTORY_SECONDS_MAX,
    },
    samples: flag('Include the hottest and largest keys, and the slowest requests.'),
  }),
  response: {
    200: jsonResponse('The overview.', record('Overview', response, 'progress', 'samples')),
    ...otherErrors,
  },
};

/** Resolves option sources into a node's options: applies precedence, validation and defaults. */
import { changeableSettings, settingRules } from '@cashe/codec';
import { hostConfig } from '@cashe/host';
import type { z } from 'zod';
import { defaultCallLimits } from '../frontends/shared/limits.js';
import { defaultTrafficLimits } from '../net/traffic-guard.js';
import { ConfigError, type ConfigPlace } from './errors.js';
import { withFallback } from './fallback.js';
import { clientBytesIn, payloadBytesIn } from './memory.js';
import type { OptionSpec } from './option.js';
import type {
  GivenSettings,
  HttpOptions,
  LimitOptions,
  LogOptions,
  NodeOptions,
  RaftOptions,
  TlsOptions,
} from './options.js';
import { addressKeys, hasTls, listenAddress, ownEntry, type Problem, problems } from './rules.js';
import { type OptionKey, type OptionValues, optionKeys, optionSpecs } from './schema.js';
import type { Given, Source, Stated } from './source.js';

interface Surroundings {
  /** True if the log goes to a terminal. */
  readonly terminal: boolean;
  /** The node's memory. Undefined means unlimited. */
  readonly memoryBytes?: number;
}

/** The source and location of a configured value. */
export interface Origin extends ConfigPlace {
  readonly from: Given['from'];
}

/** The resolved options, the values that were set explicitly, and their sources. */
export interface Resolved {
  readonly options: NodeOptions;
  readonly stated: Stated;
  readonly origins: ReadonlyMap<OptionKey, Origin>;
}

/**
 * Earlier sources take precedence, and unset options get their defaults. Every value is validated,
 * even if another source overrides it. Throws the first ConfigError.
 */
export function resolveOptions(sources: readonly Source[], around: Surroundings): Resolved {
  const read = readSources(sources);
  const wrong = read.errors[0] ?? brokenRules(read)[0];
  if (wrong !== undefined) throw wrong;
  return { ...read, options: nodeOptions(read.stated, around) };
}

/** Returns all errors in individual values or, if there are none, all cross-option errors. */
export function configErrors(sources: readonly Source[]): ConfigError[] {
  const read = readSources(sources);
  if (read.errors.length > 0) return read.errors;
  const { 'node.id': id, 'cluster.genesis': founders = [] } = read.stated;
  // The initial members can share one config file. If it sets no node id, check the rules once for
  // each initial member.
  const ids = id === undefined ? founders.map((one) => one.id) : [id];
  const nodes = ids.length === 0 ? [read.stated] : ids.map(withId(read.stated));
  const errors = nodes.flatMap((stated) => brokenRules({ ...read, stated }));
  return [...new Map(errors.map((error) => [error.message, error])).values()];
}

const withId =
  (stated: Stated) =>
  (id: string): Stated => ({ ...stated, 'node.id': id });

interface Read {
  readonly stated: Stated;
  readonly origins: ReadonlyMap<OptionKey, Origin>;
  readonly winners: ReadonlyMap<OptionKey, Given>;
  readonly errors: ConfigError[];
}

function readSources(sources: readonly Source[]): Read {
  const stated: Stated = {};
  const winners = new Map<OptionKey, Given>();
  const errors: ConfigError[] = [];
  for (const key of optionKeys) {
    for (const source of sources.toReversed()) {
      const given = source.get(key);
      if (given === undefined) continue;
      errors.push(...assign(stated, key, given));
      winners.set(key, given);
    }
  }
  applyDefaultHost(stated);
  deriveClientPort(stated, winners);
  const origins = new Map(
    [...winners].map(([key, given]): [OptionKey, Origin] => [
      key,
      { key: given.key, ...given.place([]), from: given.from },
    ]),
  );
  return { stated, origins, winners, errors };
}

/** Applies `listen.host` to the listen addresses that have only a port. */
function applyDefaultHost(stated: Stated): void {
  const { 'listen.host': host } = stated;
  if (host === undefined) return;
  for (const key of addressKeys) {
    const own = stated[key];
    if (own?.host === '') stated[key] = { host, port: own.port };
  }
}

/**
 * Derives the client port from the Raft port for minicacher configurations. They have no client
 * port, and a fixed default would collide when several nodes share a machine.
 */
function deriveClientPort(stated: Stated, winners: Map<OptionKey, Given>): void {
  const { 'listen.client': client, 'listen.raft': raft, 'http.rest': rest } = stated;
  const given = winners.get('listen.raft');
  if (given?.isAlias !== true || raft === undefined) return;
  if (client !== undefined || ownEntry(stated) !== undefined) return;
  const port = raft.port === 0 ? 0 : raft.port + clientPortOffset;
  const isFree = port === 0 || port !== rest?.port;
  if (port > 65535 || !isFree) return;
  stated['listen.client'] = { host: raft.host, port };
  winners.set('listen.client', given);
}

const clientPortOffset = 1000;

function assign<K extends OptionKey>(stated: Stated, key: K, given: Given): ConfigError[] {
  const spec: OptionSpec<OptionValues[K]> = optionSpecs[key];
  const parsed = spec.schema.safeParse(given.value);
  if (parsed.success) {
    stated[key] = parsed.data;
    return [];
  }
  // A misspelled key also causes a missing-key error. Report the misspelling first.
  const issues = parsed.error.issues.toSorted((a, b) => rank(a) - rank(b));
  return issues.map(({ path, message, ...issue }) => {
    const inside = issue.code === 'unrecognized_keys' ? issue.keys.slice(0, 1) : [];
    const place = { ...placeIn(given, path), ...given.place([...path, ...inside]) };
    return new ConfigError(place, message);
  });
}

function rank(issue: z.core.$ZodIssue): number {
  return issue.code === 'unrecognized_keys' ? 0 : 1;
}

function placeIn(given: Given, path: readonly PropertyKey[]): ConfigPlace {
  const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${String(step)}`));
  return { key: given.key + steps.join(''), ...given.place(path) };
}

function brokenRules({ stated, winners }: Pick<Read, 'stated' | 'winners'>): ConfigError[] {
  return Array.from(problems(stated), ({ key, path = [], text }: Problem) => {
    const given = winners.get(key);
    const place = given === undefined ? { key: nameOf(key) } : placeIn(given, path);
    return new ConfigError(place, text);
  });
}

function nameOf(key: OptionKey): string {
  return optionSpecs[key].flag?.name ?? key;
}

function nodeOptions(stated: Stated, around: Surroundings): NodeOptions {
  const founder = ownEntry(stated);
  const id = withFallback(stated, 'node.id');
  const founders = stated['cluster.genesis']?.map(({ id, client, raft }) => ({ id, client, raft }));
  const tls = tlsOptions(stated);
  const { 'listen.host': host = '' } = stated;
  return {
    id,
    listen: listenAddress(stated, 'listen.client') ?? { host, port: 3000 },
    raftListen: listenAddress(stated, 'listen.raft') ?? { host, port: 4000 },
    advertiseClient: stated['listen.advertise_client'] ?? founder?.client,
    advertiseRaft: stated['listen.advertise_raft'] ?? founder?.raft,
    join: stated['cluster.join_addr'],
    founders,
    peerRoutes: stated['cluster.peer_routes'] ?? new Map(),
    dataDir: stated['node.data_dir'] ?? `./data/${id}`,
    zone: withFallback(stated, 'node.zone'),
    settings: givenSettings(stated),
    tls,
    http: httpOptions(stated, tls),
    redis: {
      listen: stated['redis.listen'],
      advertise: stated['redis.advertise'],
      clientAuth: stated['redis.client_auth'] ?? tls?.clientAuth ?? 'none',
      clusterMode: withFallback(stated, 'redis.cluster_mode'),
      sentinelName: withFallback(stated, 'redis.sentinel_name'),
    },
    access: {
      roles: withFallback(stated, 'access.roles'),
      bindings: withFallback(stated, 'access.bindings'),
      tokens: withFallback(stated, 'access.tokens'),
    },
    audit: withFallback(stated, 'access.audit'),
    waitForJoin: withFallback(stated, 'cluster.wait_for_join'),
    keyGroups: withFallback(stated, 'cluster.groups'),
    insecure: withFallback(stated, 'listen.insecure'),
    leaveOnExit: withFallback(stated, 'node.leave_on_exit'),
    rejoin: withFallback(stated, 'node.rejoin'),
    raft: raftOptions(stated, around),
    limits: limitOptions(stated, around),
    log: logOptions(stated, around),
    drainMs: withFallback(stated, 'node.drain_ms'),
  };
}

/**
 * Client certificates are required by default. Until an access policy is set, every principal can
 * read and write, so encryption alone would keep no one out.
 */
function tlsOptions(stated: Stated): TlsOptions | undefined {
  const id = withFallback(stated, 'node.id');
  const certFile = stated['tls.cert']?.replaceAll('<id>', id);
  const keyFile = stated['tls.key']?.replaceAll('<id>', id);
  const caFile = stated['tls.ca'];
  if (!hasTls(stated) || certFile === undefined) return undefined;
  if (keyFile === undefined || caFile === undefined) return undefined;
  const clientAuth = stated['tls.client_auth'] ?? 'require';
  return { certFile, keyFile, caFile, crlFile: stated['tls.crl'], clientAuth };
}

function httpOptions(stated: Stated, tls: TlsOptions | undefined): HttpOptions {
  return {
    rest: listenAddress(stated, 'http.rest'),
    metrics: stated['http.metrics'],
    compat: withFallback(stated, 'http.compat'),
    browsers: {
      allowedHosts: withFallback(stated, 'http.allowed_hosts'),
      trustedOrigins: withFallback(stated, 'http.trusted_origins'),
    },
    // Default to the gRPC port's mode, so that REST cannot bypass client authentication.
    clientAuth: stated['http.client_auth'] ?? tls?.clientAuth ?? 'none',
  };
}

function givenSettings(stated: Stated): GivenSettings {
  const values: Readonly<Record<string, unknown>> = stated;
  const given = changeableSettings.map((name) => [name, values[settingRules[name].key]] as const);
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}

function logOptions(stated: Stated, { terminal }: Surroundings): LogOptions {
  const id = withFallback(stated, 'node.id');
  const file = stated['logging.file']?.replaceAll('<id>', id);
  const json = stated['logging.json'] ?? (file !== undefined || !terminal);
  return {
    level: withFallback(stated, 'logging.level'),
    format: json ? 'json' : 'pretty',
    file,
    errorFile: stated['logging.error_file']?.replaceAll('<id>', id),
    auditFile: stated['access.audit_file']?.replaceAll('<id>', id),
    fileBytesMax: withFallback(stated, 'logging.file_bytes_max'),
    filesMax: withFallback(stated, 'logging.files_max'),
  };
}

function raftOptions(options: Stated, { memoryBytes = Infinity }: Surroundings): RaftOptions {
  return {
    tickMs: withFallback(options, 'raft.tick_ms'),
    heartbeatMs: withFallback(options, 'raft.heartbeat_ms'),
    stickinessMs: withFallback(options, 'raft.stickiness_ms'),
    electionMsMin: withFallback(options, 'raft.election_ms_min'),
    electionMsMax: withFallback(options, 'raft.election_ms_max'),
    electionMsLimit: withFallback(options, 'raft.election_ms_limit'),
    spareMessagesMax: withFallback(options, 'raft.spare_messages_max'),
    slowSyncMs: withFallback(options, 'raft.slow_sync_ms'),
    proposalBytesMax: withFallback(options, 'raft.proposal_bytes_max'),
    tailBytesMax: withFallback(options, 'raft.tail_bytes_max'),
    snapshotBytes: withFallback(options, 'raft.snapshot_bytes'),
    followerLogBytesMax: withFallback(options, 'raft.follower_log_bytes_max'),
    changeBytesMax: Math.min(hostConfig().changeBytesMax, clientBytesIn(memoryBytes)),
    payloadBytesDefault: payloadBytesIn(memoryBytes),
    segmentBytes: withFallback(options, 'raft.segment_bytes'),
    walBytesMax: withFallback(options, 'raft.wal_bytes_max'),
  };
}

type HeldKey = 'limits.total_bytes_max' | 'limits.connection_bytes_max' | 'limits.held_bytes_max';

function limitOptions(options: Stated, { memoryBytes = Infinity }: Surroundings): LimitOptions {
  const clientBytes = clientBytesIn(memoryBytes);
  const held = (key: HeldKey): number =>
    options[key] ?? Math.min(withFallback(options, key), clientBytes);
  return {
    connectionsMax: withFallback(options, 'limits.connections_max'),
    callsPerConnectionMax: withFallback(options, 'limits.calls_per_connection_max'),
    unaryCallsMax: withFallback(options, 'limits.unary_calls_max'),
    sessionStreamsMax: withFallback(options, 'limits.session_streams_max'),
    watchStreamsMax: withFallback(options, 'limits.watch_streams_max'),
    ownSessionPrincipalsMax: withFallback(options, 'limits.principals_max'),
    batchesMax: withFallback(options, 'limits.stream_batches_max'),
    bytesMax: withFallback(options, 'limits.stream_bytes_max'),
    totalBytesMax: held('limits.total_bytes_max'),
    untakenBytesMax: Math.min(defaultCallLimits.untakenBytesMax, clientBytes),
    outputStallMs: withFallback(options, 'limits.output_stall_ms'),
    connectionIdleMs: withFallback(options, 'limits.connection_idle_ms'),
    callDeadlineMs: withFallback(options, 'limits.call_deadline_ms'),
    callDeadlineMsMax: withFallback(options, 'limits.call_deadline_ms_max'),
    handshakesInFlightMax: withFallback(options, 'limits.handshakes_in_flight_max'),
    handshakesPerSecondMax: withFallback(options, 'limits.handshakes_per_second_max'),
    handshakeTimeoutMs: withFallback(options, 'limits.handshake_ms_max'),
    connectionAgeMs: withFallback(options, 'limits.connection_age_ms'),
    traffic: {
      ...defaultTrafficLimits,
      streamsMax: withFallback(options, 'limits.streams_max'),
      connectionBytesMax: held('limits.connection_bytes_max'),
      totalBytesMax: held('limits.held_bytes_max'),
    },
  };
}

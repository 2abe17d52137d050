/** Resolves option sources into a node's options: applies precedence, validation and defaults. */
import { changeableSettings, POLICY_LISTS, settingRules } from '@cashe/codec';
import { hostConfig } from '@cashe/host';
import type { z } from 'zod';
import { defaultTrafficLimits } from '../net/traffic-guard.js';
import { defaultCallLimits } from './call-limits.js';
import { ConfigError, type ConfigPlace } from './errors.js';
import { withFallback } from './fallback.js';
import { fieldsOf } from './fields.js';
import { clientBytesIn, loadTokenBytesIn, payloadBytesIn } from './memory.js';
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
import {
  addressKeys,
  type BrokenRule,
  brokenRulesOf,
  hasMetricsOnRest,
  hasTls,
  listenAddress,
  ownEntry,
} from './rules.js';
import { safeguardsOf } from './safeguards.js';
import { type OptionKey, type OptionValues, optionKeys, optionSpecs } from './schema.js';
import { BUILT_IN_RULES, NO_LIST } from './sections/tls.js';
import type { Given, Layers, Source, SpecifiedOptions } from './source.js';

interface Surroundings {
  /** True if the log goes to a terminal. */
  readonly terminal: boolean;
  /** The node's memory, unless an option specifies it. Undefined means unlimited. */
  readonly memoryBytes?: number;
}

/** The source and location of a configured value. */
export interface Origin extends ConfigPlace {
  readonly from: Given['from'];
}

/** The resolved options, the values that were set explicitly, and their sources. */
export interface Resolved {
  readonly options: NodeOptions;
  readonly specified: SpecifiedOptions;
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
  const memoryBytes = read.specified['node.memory_bytes'] ?? around.memoryBytes ?? Infinity;
  const options = nodeOptions(read.specified, { ...around, memoryBytes });
  const replicated = optionKeys.filter((key) => optionSpecs[key].replicated && read.layers[key]);
  const layers = Object.fromEntries(replicated.map((key) => [key, read.layers[key]!]));
  const safeguards = safeguardsOf(read.specified, read.layers);
  return { ...read, options: { ...options, layers, safeguards } };
}

/** Returns all errors in individual values or, if there are none, all cross-option errors. */
export function configErrors(sources: readonly Source[]): ConfigError[] {
  const read = readSources(sources);
  if (read.errors.length > 0) return read.errors;
  const { 'node.id': id, 'cluster.genesis': founders = [] } = read.specified;
  // The initial members can share one config file. If it sets no node id, check the rules once for
  // each initial member.
  const ids = id === undefined ? founders.map((one) => one.id) : [id];
  const nodes = ids.length === 0 ? [read.specified] : ids.map(withId(read.specified));
  const errors = nodes.flatMap((specified) => brokenRules({ ...read, specified }));
  return [...new Map(errors.map((error) => [error.message, error])).values()];
}

const withId =
  (specified: SpecifiedOptions) =>
  (id: string): SpecifiedOptions => ({ ...specified, 'node.id': id });

interface Read {
  readonly specified: SpecifiedOptions;
  readonly origins: ReadonlyMap<OptionKey, Origin>;
  readonly winners: ReadonlyMap<OptionKey, Given>;
  readonly layers: Layers;
  readonly errors: ConfigError[];
}

function readSources(sources: readonly Source[]): Read {
  const specified: SpecifiedOptions = {};
  const winners = new Map<OptionKey, Given>();
  const layers: Record<string, Layers[string]> = {};
  const errors: ConfigError[] = [];
  for (const key of optionKeys) {
    for (const source of sources.toReversed()) {
      const given = source.get(key);
      if (given === undefined) continue;
      errors.push(...assign(specified, key, given));
      winners.set(key, given);
      layers[key] = [{ from: given.from, value: specified[key] }, ...(layers[key] ?? [])];
    }
  }
  applyDefaultHost(specified);
  deriveClientPort(specified, winners);
  const origins = new Map(
    [...winners].map(([key, given]): [OptionKey, Origin] => [
      key,
      { key: given.key, ...given.place([]), from: given.from },
    ]),
  );
  return { specified, origins, winners, layers, errors };
}

/** Applies `listen.host` to the listen addresses that have only a port. */
function applyDefaultHost(specified: SpecifiedOptions): void {
  const { 'listen.host': host } = specified;
  if (host === undefined) return;
  for (const key of addressKeys) {
    const own = specified[key];
    if (own?.host === '') specified[key] = { host, port: own.port };
  }
}

/**
 * Derives the client port from the Raft port for minicacher configurations. They have no client
 * port, and a fixed default would collide when several nodes share a machine.
 */
function deriveClientPort(specified: SpecifiedOptions, winners: Map<OptionKey, Given>): void {
  const { 'listen.client': client, 'listen.raft': raft, 'http.rest': rest } = specified;
  const given = winners.get('listen.raft');
  if (given?.isAlias !== true || raft === undefined) return;
  if (client !== undefined || ownEntry(specified) !== undefined) return;
  const port = raft.port === 0 ? 0 : raft.port + clientPortOffset;
  const isFree = port === 0 || port !== rest?.port;
  if (port > 65535 || !isFree) return;
  specified['listen.client'] = { host: raft.host, port };
  winners.set('listen.client', given);
}

const clientPortOffset = 1000;

function assign<K extends OptionKey>(
  specified: SpecifiedOptions,
  key: K,
  given: Given,
): ConfigError[] {
  const spec: OptionSpec<OptionValues[K]> = optionSpecs[key];
  const parsed = spec.schema.safeParse(given.value);
  if (parsed.success) {
    specified[key] = parsed.data;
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

function brokenRules({ specified, winners }: Pick<Read, 'specified' | 'winners'>): ConfigError[] {
  return Array.from(brokenRulesOf(specified), ({ key, path = [], text }: BrokenRule) => {
    const given = winners.get(key);
    const place = given === undefined ? { key: nameOf(key) } : placeIn(given, path);
    return new ConfigError(place, text);
  });
}

function nameOf(key: OptionKey): string {
  return optionSpecs[key].flag?.name ?? key;
}

function nodeOptions(
  specified: SpecifiedOptions,
  around: Surroundings,
): Omit<NodeOptions, 'layers' | 'safeguards'> {
  const member = ownEntry(specified);
  const id = withFallback(specified, 'node.id');
  const founders = specified['cluster.genesis']?.map(({ id, client, raft }) => ({
    id,
    client,
    raft,
  }));
  const tls = tlsOptions(specified);
  const { 'listen.host': host = '' } = specified;
  return {
    ...fieldsOf(specified, 'node'),
    ...fieldsOf(specified, 'listen'),
    ...fieldsOf(specified, 'cluster'),
    ...fieldsOf(specified, 'access'),
    listen: listenAddress(specified, 'listen.client') ?? { host, port: 3000 },
    raftListen: listenAddress(specified, 'listen.raft') ?? { host, port: 4000 },
    advertiseClient: specified['listen.advertise_client'] ?? member?.client,
    advertiseRaft: specified['listen.advertise_raft'] ?? member?.raft,
    founders,
    peerRoutes: specified['cluster.peer_routes'] ?? new Map(),
    dataDir: specified['node.data_dir'] ?? `./data/${id}`,
    settings: givenSettings(specified),
    tls,
    http: httpOptions(specified, tls),
    redis: {
      ...fieldsOf(specified, 'redis'),
      clientAuth: specified['redis.client_auth'] ?? tls?.clientAuth ?? 'none',
    },
    access: {
      roles: withFallback(specified, 'access.roles'),
      bindings: withFallback(specified, 'access.bindings'),
      tokens: withFallback(specified, 'access.tokens'),
    },
    omittedAccess: omittedLists(specified),
    raft: raftOptions(specified, around),
    limits: limitOptions(specified, around),
    log: logOptions(specified, around),
  };
}

function tlsOptions(specified: SpecifiedOptions): TlsOptions | undefined {
  const id = withFallback(specified, 'node.id');
  const certFile = specified['tls.cert']?.replaceAll('<id>', id);
  const keyFile = specified['tls.key']?.replaceAll('<id>', id);
  const caFile = specified['tls.ca'];
  if (!hasTls(specified) || certFile === undefined) return undefined;
  if (keyFile === undefined || caFile === undefined) return undefined;
  const clientAuth = specified['tls.client_auth'] ?? 'require';
  const crlFile = specified['tls.crl'] === NO_LIST ? undefined : specified['tls.crl'];
  const rules = specified['tls.identities'];
  const identities = rules?.[0] === BUILT_IN_RULES ? undefined : rules;
  const files = { certFile, keyFile, caFile, crlFile };
  return { ...fieldsOf(specified, 'tls'), ...files, identities, clientAuth };
}

function httpOptions(specified: SpecifiedOptions, tls: TlsOptions | undefined): HttpOptions {
  return {
    ...fieldsOf(specified, 'http'),
    rest: listenAddress(specified, 'http.rest'),
    metrics: hasMetricsOnRest(specified) ? undefined : specified['http.metrics'],
    browsers: {
      allowedHosts: withFallback(specified, 'http.allowed_hosts'),
      trustedOrigins: withFallback(specified, 'http.trusted_origins'),
    },
    // Default to the gRPC port's mode, so that REST cannot bypass client authentication.
    clientAuth: specified['http.client_auth'] ?? tls?.clientAuth ?? 'none',
  };
}

function givenSettings(specified: SpecifiedOptions): GivenSettings {
  const values: Readonly<Record<string, unknown>> = specified;
  const given = changeableSettings.map((name) => [name, values[settingRules[name].key]] as const);
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}

function omittedLists(specified: SpecifiedOptions): NodeOptions['omittedAccess'] {
  const hasPolicy = POLICY_LISTS.some((list) => specified[`access.${list}`]?.length);
  return POLICY_LISTS.filter((list) => hasPolicy && specified[`access.${list}`] === undefined);
}

function logOptions(specified: SpecifiedOptions, { terminal }: Surroundings): LogOptions {
  const id = withFallback(specified, 'node.id');
  const file = specified['logging.file']?.replaceAll('<id>', id);
  const json = specified['logging.json'] ?? (file !== undefined || !terminal);
  return {
    ...fieldsOf(specified, 'logging'),
    format: json ? 'json' : 'pretty',
    file,
    errorFile: specified['logging.error_file']?.replaceAll('<id>', id),
    auditFile: specified['access.audit_file']?.replaceAll('<id>', id),
  };
}

function raftOptions(
  options: SpecifiedOptions,
  { memoryBytes = Infinity }: Surroundings,
): RaftOptions {
  return {
    ...fieldsOf(options, 'raft'),
    walGrows: options['raft.wal_bytes_max'] === undefined,
    followerLogGrows: options['raft.follower_log_bytes_max'] === undefined,
    changeBytesMax: Math.min(hostConfig().changeBytesMax, clientBytesIn(memoryBytes)),
    payloadBytesDefault: payloadBytesIn(memoryBytes),
    loadTokenBytesMax: loadTokenBytesIn(memoryBytes),
  };
}

type HeldKey = 'limits.total_bytes_max' | 'limits.connection_bytes_max' | 'limits.held_bytes_max';

function limitOptions(
  options: SpecifiedOptions,
  { memoryBytes = Infinity }: Surroundings,
): LimitOptions {
  const clientBytes = clientBytesIn(memoryBytes);
  const held = (key: HeldKey): number =>
    options[key] ?? Math.min(withFallback(options, key), clientBytes);
  return {
    ...fieldsOf(options, 'limits'),
    totalBytesMax: held('limits.total_bytes_max'),
    // Building a response leaves a dead copy of it.
    untakenBytesMax: Math.min(defaultCallLimits.untakenBytesMax, clientBytesIn(memoryBytes / 2)),
    traffic: {
      ...defaultTrafficLimits,
      streamsMax: withFallback(options, 'limits.streams_max'),
      connectionBytesMax: held('limits.connection_bytes_max'),
      totalBytesMax: held('limits.held_bytes_max'),
    },
  };
}

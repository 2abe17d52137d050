/** Works out each host's settings from the shared configuration, its `node.env` and the flags. */
import { existsSync } from 'node:fs';
import { isIPv6, SocketAddress } from 'node:net';
import { join, posix } from 'node:path';
import { quoted } from '@cashe/codec';
import { formatAddress, parseAddress } from '@cashe/server/calls';
import { type NodeOptions, resolveOptions, type Source } from '@cashe/server/config';
import { checkedHost } from './certificates.js';
import { parseEnvironment, readEnvironment } from './node-env.js';
import type { InitFlags } from './setup-command.js';
import { fail, namesIn } from './setup-files.js';

/** The unit hides these directories from the node, or they are read-only or do not last. */
const UNFIT_DATA_DIR =
  /^\/(boot|dev|etc|home|proc|root|run|sys|tmp|usr|var\/tmp)(\/|$)|^\/(opt|var|var\/lib)?\/?$/;

export interface NamedHost {
  readonly id: string;
  /** A host name or IP address. */
  readonly name: string;
}

export interface Host extends NamedHost {
  readonly directory: string;
  /** The text of its `node.env`. */
  readonly environment: string;
  readonly clientAddress: string;
  readonly options: NodeOptions;
}

export function namedHosts(words: readonly string[]): NamedHost[] {
  const hosts = words.map((word) => {
    const [, id, name = ''] = /^(?:([^=]*)=)?(.*)$/s.exec(word) ?? [];
    return { id: id ?? name.replaceAll(':', '_'), name: checkedHost(name) };
  });
  requireDistinct(hosts.map(({ id }) => id));
  return hosts;
}

/** Returns the directory's hosts and the named ones, without writing anything. */
export function planHosts(config: Source, named: readonly NamedHost[], flags: InitFlags): Host[] {
  const fileOf = (id: string): string => join(flags.dir, 'hosts', id, 'node.env');
  const hostOf = (id: string, environment: string): Host => {
    const options = optionsOf(config, environment);
    const clientAddress =
      options.advertiseClient ?? options.founders?.find((one) => one.id === id)?.client ?? '';
    const parsed = parseAddress(clientAddress, 'dial');
    if (options.id !== id || !parsed.ok) {
      fail(`${fileOf(id)} needs CASHE_NODE_ID=${id} and CASHE_LISTEN_ADVERTISE_CLIENT`);
    }
    checkDataDir(options.dataDir);
    const directory = join(flags.dir, 'hosts', id);
    return { id, name: parsed.address.host, directory, environment, clientAddress, options };
  };
  const known = namesIn(join(flags.dir, 'hosts'))
    .filter((id) => existsSync(fileOf(id)))
    .map((id) => hostOf(id, readEnvironment(fileOf(id))));
  const others = known.filter(({ id }) => !named.some((one) => one.id === id));
  const through = flags.join === undefined ? undefined : hostNamed(others, flags.join, '--join');
  const changed = named.map(({ id, name }) => {
    const before = known.find((one) => one.id === id);
    const text = before?.environment ?? `CASHE_NODE_ID=${id}\n`;
    const { founders = [], listen, raftListen } = optionsOf(config, text);
    const isFounder = (one: { id: string }): boolean => founders.some(({ id }) => id === one.id);
    const joins = before === undefined && (through !== undefined || !isFounder({ id }));
    // A new node joins through the initial members, unless all of them have left.
    const seed = through ?? (joins && !others.some(isFounder) ? others[0] : undefined);
    const host = hostOf(
      id,
      withVariables(text, {
        CASHE_LISTEN_ADVERTISE_CLIENT: joins ? formatAddress(name, listen.port) : undefined,
        CASHE_LISTEN_ADVERTISE_RAFT: joins ? formatAddress(name, raftListen.port) : undefined,
        CASHE_CLUSTER_JOIN_ADDR: seed?.clientAddress,
        CASHE_NODE_MEMORY_BYTES: flags.memoryBytes,
        CASHE_NODE_DATA_DIR: flags.dataDir,
        CASHE_HTTP_REST: flags.restPort === undefined ? undefined : `:${flags.restPort}`,
      }),
    );
    if (flags.restPort !== undefined) checkRestPort(flags.restPort, host.options);
    if (name === host.name || name === id) return host;
    return fail(
      `${id} is at ${host.name}; to replace it, delete ${host.directory} and pass --join.\n` +
        correctionText(flags.dir),
    );
  });
  const hosts = [...others, ...changed];
  requireDistinct(hosts.map(({ clientAddress }) => canonical(clientAddress)));
  return hosts;
}

/** Only warns, because `init` cannot know whether the cluster has formed, or already runs so. */
export function hostWarnings(
  hosts: readonly Host[],
  named: readonly NamedHost[],
  flags: InitFlags,
): string[] {
  const lines = hosts.flatMap(({ directory, environment }) =>
    parseEnvironment(environment).warnings.map(
      (text) => `Warning: ${join(directory, 'node.env')}: ${text}`,
    ),
  );
  const expected = named.length > 0 ? named : hosts;
  const others = (hosts[0]?.options.founders ?? [])
    .map(({ id }) => id)
    .filter((id) => !expected.some((one) => one.id === id));
  if (others.length === 0 || flags.join !== undefined) return lines;
  const rule = 'A new cluster forms only once all of its initial members are up';
  return [...lines, `Note: ${rule}, including ${others.join(', ')}.`, correctionText(flags.dir)];
}

function correctionText(directory: string): string {
  const files = `${join(directory, 'hosts')} and ${join(directory, 'cashe.yaml')}`;
  return `To correct a name before you install, delete ${files}, and name all hosts again.`;
}

export function hostNamed(hosts: readonly Host[], word: string, flag: string): Host {
  const choices = hosts.map(({ id }) => id).join(', ') || 'none';
  const host = hosts.find(({ id, name }) => id === word || name === word);
  return host ?? fail(`${flag} cannot be ${quoted(word)}; the choices are: ${choices}`);
}

/** Validates as the node will, except that the host's memory is unknown. Throws ConfigError. */
function optionsOf(config: Source, environment: string): NodeOptions {
  const { source } = parseEnvironment(environment);
  return resolveOptions([source, config], { terminal: false }).options;
}

/** Keeps the file's other lines, which the operator may have added. */
function withVariables(text: string, variables: Record<string, string | undefined>): string {
  let lines = text.trimEnd().split('\n');
  for (const [name, value] of Object.entries(variables)) {
    if (value === undefined) continue;
    if (!/^[\w.:/[\]-]+$/.test(value)) fail(`${quoted(value)} may only have A-Z a-z 0-9 . _ - / :`);
    lines = [...lines.filter((line) => !line.startsWith(`${name}=`)), `${name}=${value}`];
  }
  return `${lines.join('\n')}\n`;
}

function checkRestPort(port: number, { listen, raftListen }: NodeOptions): void {
  if (port === listen.port || port === raftListen.port) {
    fail(`--rest-port cannot be ${port}, because the node already listens there`);
  }
}

function checkDataDir(path: string): void {
  if (/^\/[\w./-]*$/.test(path) && !UNFIT_DATA_DIR.test(posix.normalize(path))) return;
  const rule = 'an absolute path of its own outside /home, /tmp, /usr and /etc, such as /mnt/cashe';
  fail(`a systemd unit cannot keep its data in ${quoted(path)}; it needs ${rule}`);
}

/** An IPv6 address has many spellings, and one of them may stand for an IPv4 address. */
function canonical(address: string): string {
  const parsed = parseAddress(address, 'dial');
  if (!parsed.ok || !isIPv6(parsed.address.host)) return address;
  const { host, port } = parsed.address;
  const shortest = new SocketAddress({ address: host, family: 'ipv6' }).address;
  return formatAddress(shortest.replace(/^::ffff:(?=\d+\.)/, ''), port);
}

function requireDistinct(names: readonly string[]): void {
  const folded = names.map((name) => name.toLowerCase());
  const repeated = folded.find((name, at) => folded.indexOf(name) !== at);
  if (repeated !== undefined) fail(`two hosts are ${quoted(repeated)}`);
}

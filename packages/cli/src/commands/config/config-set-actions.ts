import { KeyGroups, type Settings } from '@cashe/codec';
import { type ConfigureNodeResponse, LogLevel } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { ClusterApi, OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { table } from '../../io/table.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { regroup } from '../cluster/regroup.js';
import type { ConfigSetActions } from './config-set-command.js';
import { type Settable, settableOf, settables } from './settable.js';

interface Line {
  readonly key: string;
  /** The value in effect. */
  readonly value: string | number;
  /** The value that was set, if it is another. */
  readonly stored?: string | number;
  /** The scope of the setting: `cluster`, or a node id. */
  readonly of: string;
}

export function configSetActions(open: OpenCluster, io: Io): ConfigSetActions {
  return {
    getConfig: async (key, options) => {
      // With several endpoints, it is not clear whose per-node settings are meant.
      const listed = settables.filter(
        ({ scope }) => scope !== 'node' || options.endpoints.length === 1,
      );
      const selected = key === undefined ? listed : [settableOf(key)];
      if (selected.some(({ scope }) => scope === 'node')) requireOneNode(options, 'query');
      const lines = await withCluster(open, options, (api) => linesOf(api, selected));
      const [first] = lines;
      if (options.json) await io.write(`${JSON.stringify(lines, null, 2)}\n`);
      else if (key !== undefined) await io.write(`${first?.value}\n`);
      else await io.write(listing(lines));
      return exitCodes.ok;
    },
    setConfig: async (key, word, options) => {
      const settable = settableOf(key);
      const value = settable.parse(
        options.add ? await withAdded(open, options, settable, word) : word,
      );
      const shown = `${settable.key} = ${settable.format(value)}`;
      if (settable.scope === 'node') {
        requireOneNode(options, 'change');
        const { nodeId } = await withCluster(open, options, (api) =>
          api.configureNode(settable.request(value)),
        );
        await io.write(`${shown} on ${nodeId}, until it stops\n`);
        return exitCodes.ok;
      }
      const changes = settable.changes(value);
      const { revision } = await withCluster(open, options, (api) =>
        changes.keyGroups === undefined
          ? api.changeSettings(changes)
          : regroup(api, changes.keyGroups, io),
      );
      await io.write(`${shown} on all nodes (settings at revision ${revision})\n`);
      return exitCodes.ok;
    },
  };
}

/** The present groups come first and unchanged, so that they keep their slots. */
async function withAdded(
  open: OpenCluster,
  options: CallOptions,
  settable: Settable,
  word: string,
): Promise<string> {
  if (settable.key !== 'cluster.key_groups') {
    throw new CommandError(exitCodes.usage, 'config: --add works only with cluster.key_groups');
  }
  const given = KeyGroups.parse(String(settable.parse(word)));
  const { settings } = await withCluster(open, options, (api) => api.getSettings());
  const present = KeyGroups.parse(settings.keyGroups);
  const added = given.patterns.filter((patterns) => !present.keepsTogether(patterns));
  return [settings.keyGroups, new KeyGroups(added).text].filter(Boolean).join(', ') || word;
}

/** Per-node settings need exactly one endpoint, because failover would address another node. */
function requireOneNode({ endpoints }: CallOptions, what: string): void {
  if (endpoints.length === 1) return;
  const message = `config: per-node settings need exactly one --endpoint: the node to ${what}`;
  throw new CommandError(exitCodes.usage, message);
}

async function linesOf(api: ClusterApi, selected: readonly Settable[]): Promise<readonly Line[]> {
  let settings: Settings | undefined;
  let node: ConfigureNodeResponse | undefined;
  const readNode = async (): Promise<ConfigureNodeResponse> => {
    node ??= await api.configureNode({ logLevel: LogLevel.UNSPECIFIED });
    return node;
  };
  const lines: Line[] = [];
  for (const one of selected) {
    if (one.scope === 'cluster') {
      settings ??= (await api.getSettings()).settings;
      const stored = one.format(one.read(settings));
      const value = one.format(await one.inEffect(settings, readNode));
      lines.push({ key: one.key, value, ...(stored !== value && { stored }), of: 'cluster' });
    } else {
      const own = await readNode();
      lines.push({ key: one.key, value: one.format(one.read(own)), of: own.nodeId });
    }
  }
  return lines;
}

function listing(lines: readonly Line[]): string {
  return table(
    ['KEY', 'VALUE', 'OF'],
    lines.map(({ key, value, of }) => [key, String(value), of]),
  );
}

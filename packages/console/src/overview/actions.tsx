/** The dialogs of the administrative actions. The node checks the admin permission. */
import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import type { NodeOverview, Overview, ShardOverview } from '../api/overview.js';
import { Dialog } from '../ui/dialog.js';
import { saveFile } from '../ui/download.js';
import { drainObstacles } from './drain-obstacles.js';
import { toleranceOf, toleranceText } from './failure-tolerance.js';
import { SplitDialog } from './split-dialog.js';

export type Action =
  | { readonly kind: 'backup' | 'cancel' }
  | { readonly kind: 'addGroup'; readonly patterns: string }
  | { readonly kind: 'cordon' | 'drain'; readonly node: NodeOverview }
  | { readonly kind: 'transfer' | 'split'; readonly shard: ShardOverview };

interface ActionProps {
  readonly api: Api;
  onClose(): void;
}

const MOVE_MS = 600_000;

export function ActionDialog({
  action,
  overview,
  ...props
}: ActionProps & { action: Action; overview: Overview }): VNode {
  switch (action.kind) {
    case 'addGroup':
      return <AddGroup {...props} patterns={action.patterns} />;
    case 'backup':
      return <Backup {...props} />;
    case 'cancel':
      return <Cancel {...props} />;
    case 'cordon':
      return <Cordon {...props} node={action.node} />;
    case 'drain':
      return <Drain {...props} id={action.node.node_id} overview={overview} />;
    case 'split':
      return <SplitDialog {...props} group={action.shard.group} />;
    case 'transfer':
      return <Transfer {...props} shard={action.shard} />;
  }
}

function Transfer({ api, shard, onClose }: ActionProps & { shard: ShardOverview }): VNode {
  const { group, leader, replicas } = shard;
  const targets = replicas.filter(({ node_id: id, voter }) => voter && id !== leader);
  return (
    <Dialog
      title={`Transfer the leadership of shard ${group}`}
      action="Transfer"
      onClose={onClose}
      confirm={(field) => {
        const body = { group, node_id: field('node') || undefined };
        return api.json('cluster/transfer', { method: 'POST', body });
      }}
    >
      <p>Writes to this shard pause briefly while {leader} hands over.</p>
      <label>
        New leader
        <select name="node">
          <option value="">The most up-to-date voter</option>
          {targets.map(({ node_id: id }) => (
            <option key={id}>{id}</option>
          ))}
        </select>
      </label>
    </Dialog>
  );
}

function AddGroup({ api, patterns, onClose }: ActionProps & { patterns: string }): VNode {
  const confirm = async (): Promise<unknown> => {
    const { settings } = await api.json<{ settings: { key_groups: string } }>('cluster/settings');
    const body = { key_groups: [settings.key_groups, patterns].filter(Boolean).join(', ') };
    return api.json('cluster/settings', { method: 'PATCH', body, query: { timeout: MOVE_MS } });
  };
  return (
    <Dialog title="Add a key group" action="Add" onClose={onClose} confirm={confirm}>
      <p>
        The keys <span class="mono">{patterns}</span> move into one shard while the cluster keeps
        serving.
      </p>
    </Dialog>
  );
}

function Cancel({ api, onClose }: ActionProps): VNode {
  return (
    <Dialog
      title="Undo the split or merge"
      action="Undo"
      onClose={onClose}
      confirm={() => api.json('cluster/cancel', { method: 'POST' })}
    >
      <p>The slots that have moved return to their shard while the cluster keeps serving.</p>
    </Dialog>
  );
}

function Cordon({ api, node, onClose }: ActionProps & { node: NodeOverview }): VNode {
  const verb = node.cordoned ? 'Uncordon' : 'Cordon';
  const path = `cluster/members/${node.node_id}/${verb.toLowerCase()}`;
  return (
    <Dialog
      title={`${verb} ${node.node_id}`}
      action={verb}
      onClose={onClose}
      confirm={() => api.json(path, { method: 'POST' })}
    >
      <p>
        {node.cordoned
          ? 'The node may lead and vote again.'
          : 'Leaderships move away from the node, and so do its votes if another node can ' +
            'take them. It stays a member and keeps its data.'}
      </p>
    </Dialog>
  );
}

function Drain(props: ActionProps & { id: string; overview: Overview }): VNode {
  const { api, id, overview, onClose } = props;
  const [typed, setTyped] = useState('');
  const tolerance = toleranceOf(overview, id);
  const call = { method: 'DELETE', query: { timeout: MOVE_MS } } as const;
  return (
    <Dialog
      title={`Drain and remove ${id}`}
      action="Drain and remove"
      isDangerous
      isDisabled={typed !== id}
      onClose={onClose}
      confirm={() => api.json(`cluster/members/${id}`, call)}
    >
      <p>
        Each of its replicas moves to a node that lacks that shard, or is dropped if there is none.
        Then it leaves the cluster and exits, and its id cannot join again until you run{' '}
        <span class="mono">cashe readmit</span>. A drain cannot be cancelled: if it is blocked, it
        continues as soon as it can.
      </p>
      {tolerance && (
        <p class={tolerance.failures === 0 ? 'notice bad' : 'muted'}>
          Afterwards, the cluster survives {toleranceText(tolerance, overview)}.
        </p>
      )}
      {drainObstacles(overview, id).map((obstacle) => (
        <p key={obstacle} class="notice bad">
          {obstacle}
        </p>
      ))}
      {id === overview.node_id && (
        <p class="notice warn">
          {id} serves this page, which will stop working. To follow the drain to its end, open the
          console of another node.
        </p>
      )}
      <label>
        Type {id} to confirm
        <input autocomplete="off" onInput={(event) => setTyped(event.currentTarget.value)} />
      </label>
    </Dialog>
  );
}

function Backup({ api, onClose }: ActionProps): VNode {
  const [received, setReceived] = useState(0);
  const [download] = useState(() => new AbortController());
  useEffect(() => () => download.abort(), [download]);
  const confirm = async (): Promise<void> => {
    const response = await api.send('cluster/backup', { method: 'POST', signal: download.signal });
    let bytes = 0;
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform: (chunk, output) => {
        bytes += chunk.length;
        setReceived(bytes);
        output.enqueue(chunk);
      },
    });
    const file = await new Response(response.body!.pipeThrough(counter)).blob().catch(() => {
      throw new Error('The download was interrupted, and nothing was saved. Try again.');
    });
    const name = /filename="(.+)"/.exec(response.headers.get('content-disposition') ?? '')?.[1];
    saveFile(file, name ?? 'cashe.backup');
  };
  return (
    <Dialog title="Download a backup" action="Download" onClose={onClose} confirm={confirm}>
      <p>
        The file holds every key and value, unencrypted. Load it into a cluster with{' '}
        <span class="mono">cashe restore</span>.
      </p>
      {received > 0 && <p class="muted">{sizeText(received)} received</p>}
    </Dialog>
  );
}

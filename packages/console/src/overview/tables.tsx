/** The tables of nodes and shards. */
import { durationText, sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import type { NodeOverview, Overview, ShardOverview } from '../api/overview.js';
import { count, counted, latency } from '../ui/format.js';
import { Badge, Card, type Column, Table } from '../ui/parts.js';
import type { Action } from './actions.js';

interface TableProps {
  readonly overview: Overview;
  act(action: Action): void;
}

function ActionButton(props: { verb: string; target: string; onClick(): void }): VNode {
  const { verb, target, onClick } = props;
  return (
    <button type="button" class="small" aria-label={`${verb} ${target}`} onClick={onClick}>
      {verb}
    </button>
  );
}

function statusOf(node: NodeOverview): VNode {
  if (!node.reachable) return <Badge tone="bad">Unreachable</Badge>;
  if (node.leaving) return <Badge tone="warn">Draining</Badge>;
  if (!node.ready) return <Badge tone="warn">Not ready</Badge>;
  return node.cordoned ? <Badge tone="warn">Cordoned</Badge> : <Badge tone="good">Ready</Badge>;
}

function roleOf({ leads, voter }: NodeOverview, groupCount: number): VNode | string {
  if (leads.length === 0) return voter ? 'Follower' : 'Learner';
  return (
    <Badge tone="info">{groupCount === 1 ? 'Leader' : `Leads shard ${leads.join(', ')}`}</Badge>
  );
}

function measure(title: string, text: (node: NodeOverview) => string): Column<NodeOverview> {
  return {
    title,
    class: 'number',
    cell: (node) => (node.reachable ? text(node) : '–'),
  };
}

function known(value: number | undefined, text: (value: number) => string): string {
  return value === undefined ? '–' : text(value);
}

export function Nodes({ overview, act }: TableProps): VNode {
  const { nodes, shards } = overview;
  const zone: Column<NodeOverview> = { title: 'Zone', cell: (node) => node.zone };
  const daysUntil = (ms: number): string =>
    counted(Math.floor((ms - overview.time_ms) / 86_400_000), 'day');
  const certificate = measure('Certificate', ({ resources }) =>
    known(resources?.certificate_expiry_ms, daysUntil),
  );
  const columns: Column<NodeOverview>[] = [
    { title: 'Node', cell: (node) => <strong>{node.node_id}</strong> },
    { title: 'Status', cell: statusOf },
    { title: 'Role', cell: (node) => roleOf(node, shards.length) },
    { title: 'Address', cell: (node) => <span class="muted">{node.client_address}</span> },
    ...(nodes.some((node) => node.zone !== '') ? [zone] : []),
    measure('Lag', (node) => count(node.lag_entries)),
    measure('Ops/s', (node) => count(node.ops_per_second)),
    ...(overview.key_counts_hidden ? [] : [measure('Data', (node) => sizeText(node.bytes))]),
    measure('Process', (node) => sizeText(node.resident_bytes)),
    measure('Sync', ({ resources }) => known(resources?.sync_us, latency)),
    measure('Disk free', ({ resources }) => known(resources?.disk_free_bytes, sizeText)),
    ...(nodes.some(({ resources }) => resources?.certificate_expiry_ms) ? [certificate] : []),
    measure('Uptime', (node) => durationText(node.uptime_ms)),
    measure('Version', (node) => node.version),
    {
      title: 'Actions',
      class: 'actions',
      cell: (node) => (
        <div class="cell-row">
          <ActionButton
            verb={node.cordoned ? 'Uncordon' : 'Cordon'}
            target={node.node_id}
            onClick={() => act({ kind: 'cordon', node })}
          />
          <ActionButton
            verb="Drain"
            target={node.node_id}
            onClick={() => act({ kind: 'drain', node })}
          />
        </div>
      ),
    },
  ];
  return (
    <Card title="Nodes" note={`This console is served by ${overview.node_id}`}>
      <Table
        label="Nodes"
        columns={columns}
        rows={nodes}
        idOf={(node) => node.node_id}
        empty="This node does not belong to a cluster yet."
      />
    </Card>
  );
}

function replicasOf({ leader, replicas }: ShardOverview): VNode {
  return (
    <div class="cell-row">
      {replicas.map(({ node_id: id, voter, leaving, lag_entries: lag }) => {
        if (id === leader) return <Badge key={id} tone="info">{`${id} leads`}</Badge>;
        if (lag === undefined) return <Badge key={id} tone="bad">{`${id} missing`}</Badge>;
        if (leaving) return <Badge key={id} tone="warn">{`${id} leaving`}</Badge>;
        return <Badge key={id}>{voter ? id : `${id} learner`}</Badge>;
      })}
    </div>
  );
}

export function Shards({ overview, act }: TableProps): VNode {
  const totals: Column<ShardOverview>[] = [
    { title: 'Keys', class: 'number', cell: (shard) => count(shard.entries) },
    { title: 'Data', class: 'number', cell: (shard) => sizeText(shard.bytes) },
  ];
  const columns: Column<ShardOverview>[] = [
    {
      title: 'Shard',
      cell: ({ group, slots }) => (
        <strong>{group === 0 && slots === 0 ? '0 (meta)' : group}</strong>
      ),
    },
    { title: 'Replicas', cell: replicasOf },
    { title: 'Slots', class: 'number', cell: (shard) => count(shard.slots) },
    ...(overview.key_counts_hidden ? [] : totals),
    { title: 'Term', class: 'number', cell: (shard) => shard.term },
    {
      title: 'Actions',
      class: 'actions',
      cell: (shard) =>
        shard.leader === '' ? (
          <Badge tone="bad">No leader</Badge>
        ) : (
          <div class="cell-row">
            {shard.slots > 1 && (
              <ActionButton
                verb="Plan split"
                target={`of shard ${shard.group}`}
                onClick={() => act({ kind: 'split', shard })}
              />
            )}
            <ActionButton
              verb="Transfer leadership"
              target={`of shard ${shard.group}`}
              onClick={() => act({ kind: 'transfer', shard })}
            />
          </div>
        ),
    },
  ];
  const isSplit = overview.shards.filter(({ slots }) => slots > 0).length > 1;
  return (
    <Card title="Shards" note={isSplit ? 'To undo a finished split, run cashe merge' : ''}>
      <Table label="Shards" columns={columns} rows={overview.shards} empty="No shards yet." />
    </Card>
  );
}

/** The consumer groups of a stream, with the consumers and pending entries of the selected one. */
import { durationText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Database } from '../api/execute.js';
import {
  acknowledge,
  type Consumer,
  claim,
  type Group,
  type GroupName,
  type PendingEntry,
  readConsumers,
  readGroups,
  readPending,
} from '../api/groups.js';
import type { KeyState } from '../api/keys.js';
import { type Bytes, unescaped } from '../ui/bytes.js';
import { Dialog } from '../ui/dialog.js';
import { TextField } from '../ui/fields.js';
import { count, counted } from '../ui/format.js';
import { type Column, Failure, Name, Table } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { Pager } from './pager.js';

interface StreamGroupsProps {
  readonly db: Database;
  /** The groups reload when this changes. */
  readonly shown: KeyState;
  reload(): void;
}

interface Action {
  readonly kind: 'Acknowledge' | 'Claim';
  readonly entry: PendingEntry;
}

const NAME_BYTES_MAX = 200;
/** Workers with random names leave many consumers behind. Those with the most entries are shown. */
const CONSUMERS_MAX = 200;

const named = (bytes: Bytes): VNode => <Name bytes={bytes} bytesMax={NAME_BYTES_MAX} />;
const entryId = (id: string): VNode => <span class="mono entry-id">{id}</span>;

const groupColumns: readonly Column<Group>[] = [
  {
    title: 'Lag',
    class: 'number',
    cell: ({ lag }) => (lag === undefined ? 'Unknown' : count(lag)),
  },
  { title: 'Pending', class: 'number', cell: ({ pending }) => count(pending) },
  { title: 'Consumers', class: 'number', cell: ({ consumers }) => count(consumers) },
  { title: 'Last delivered', cell: ({ lastId }) => entryId(lastId) },
];

const consumerColumns: readonly Column<Consumer>[] = [
  { title: 'Consumer', class: 'wide', cell: ({ name }) => named(name) },
  { title: 'Pending', class: 'number', cell: ({ pending }) => count(pending) },
  { title: 'Idle', class: 'number', cell: ({ idleMs }) => durationText(idleMs) },
];

const pendingColumns: readonly Column<PendingEntry>[] = [
  { title: 'Id', cell: ({ id }) => entryId(id) },
  { title: 'Consumer', class: 'wide', cell: ({ consumer }) => named(consumer) },
  {
    title: 'Idle',
    class: 'number',
    cell: ({ idleMs, dueMs }) =>
      dueMs === undefined ? durationText(idleMs) : `due in ${durationText(dueMs)}`,
  },
  { title: 'Deliveries', class: 'number', cell: ({ deliveries }) => count(deliveries) },
];

export function StreamGroups(props: StreamGroupsProps): VNode {
  const { db, shown } = props;
  const { value: groups, error } = useLoad((signal) => readGroups(db, shown.key, signal), [shown]);
  const [chosen, choose] = useState<Bytes | undefined>(undefined);
  const selected = groups?.find(({ name }) => name === chosen) ?? groups?.[0];
  const nameColumn: Column<Group> = {
    title: 'Group',
    class: 'wide',
    cell: (group) => (
      <button
        type="button"
        class="small toggle group-name"
        aria-pressed={group === selected}
        onClick={() => choose(group.name)}
      >
        {named(group.name)}
      </button>
    ),
  };
  return (
    <>
      <h3>Consumer groups</h3>
      <Failure error={error} />
      {groups && (
        <Table
          label="Consumer groups"
          columns={[nameColumn, ...groupColumns]}
          rows={groups}
          idOf={({ name }) => name}
          empty="This stream has no consumer groups."
        />
      )}
      {selected && <GroupDetail key={selected.name} {...props} selected={selected} />}
    </>
  );
}

function GroupDetail(props: StreamGroupsProps & { selected: Group }): VNode {
  const { db, shown, selected } = props;
  const group = { key: shown.key, name: selected.name };
  const [trail, setTrail] = useState<string[]>([]);
  const [action, setAction] = useState<Action | undefined>(undefined);
  const { value, error, isLoading } = useLoad(
    async (signal) => {
      const [consumers, page] = await Promise.all([
        readConsumers(db, group, signal),
        readPending(db, group, trail.at(-1) ?? '-', signal),
      ]);
      return { consumers: consumers.sort((a, b) => b.pending - a.pending), ...page };
    },
    [trail, shown],
  );
  if (value === undefined) return <Failure error={error} />;
  const { consumers, entries, next } = value;
  const actions: Column<PendingEntry> = {
    title: 'Actions',
    class: 'actions',
    cell: (entry) => (
      <div class="cell-row">
        {(['Acknowledge', 'Claim'] as const).map((kind) => (
          <button
            key={kind}
            type="button"
            class="small"
            aria-label={`${kind} ${entry.id}`}
            onClick={() => setAction({ kind, entry })}
          >
            {kind}
          </button>
        ))}
      </div>
    ),
  };
  return (
    <>
      <h3 class="group-name">Consumers of {named(group.name)}</h3>
      <Table
        label="Consumers"
        columns={consumerColumns}
        rows={consumers.slice(0, CONSUMERS_MAX)}
        idOf={({ name }) => name}
        empty="No consumer has read yet."
      />
      {consumers.length > CONSUMERS_MAX && (
        <p class="muted">and {counted(consumers.length - CONSUMERS_MAX, 'more consumer')}</p>
      )}
      <h3 class="group-name">Pending entries of {named(group.name)}</h3>
      <Table
        label="Pending entries"
        columns={[...pendingColumns, actions]}
        rows={entries}
        idOf={({ id }) => id}
        empty="No pending entries."
      />
      <Pager
        label="pending entries"
        previous={trail.length > 0 ? () => setTrail(trail.slice(0, -1)) : undefined}
        next={next === undefined || isLoading ? undefined : () => setTrail([...trail, next])}
      >
        Page {trail.length + 1} · {count(selected.pending)} pending
      </Pager>
      {action && (
        <EntryDialog
          {...props}
          group={group}
          action={action}
          onClose={() => setAction(undefined)}
        />
      )}
    </>
  );
}

interface EntryDialogProps extends StreamGroupsProps {
  readonly group: GroupName;
  readonly action: Action;
  onClose(): void;
}

function EntryDialog({ db, group, action, reload, onClose }: EntryDialogProps): VNode {
  const { kind, entry } = action;
  return (
    <Dialog
      title={`${kind} entry`}
      action={kind}
      isDangerous={kind === 'Acknowledge'}
      confirm={async (field) => {
        if (kind === 'Claim') await claim(db, group, entry, unescaped(field('consumer')));
        else await acknowledge(db, group, entry);
        reload();
      }}
      onClose={onClose}
    >
      {kind === 'Claim' ? (
        <>
          <p>
            Moves {named(entry.id)} from {named(entry.consumer)} to another consumer, which gets it
            when it next reads its pending entries.
          </p>
          <TextField label="New consumer" name="consumer" required />
        </>
      ) : (
        <p>
          Marks {named(entry.id)} as processed, so that {named(group.name)} does not deliver it
          again. It stays in the stream.
        </p>
      )}
    </Dialog>
  );
}

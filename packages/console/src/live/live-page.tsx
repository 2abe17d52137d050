import { sizeText } from '@cashe/codec/units';
import type { VNode } from 'preact';
import type { Api } from '../api/client.js';
import { type KeyName, keyCountOf, type Overview, type Samples } from '../api/overview.js';
import { bytesOfText, unescaped, visible } from '../ui/bytes.js';
import { compact, count, counted, latency, timeOfDay } from '../ui/format.js';
import { Badge, Card, KeyLink, Stored, Table, TypeBadge } from '../ui/parts.js';
import { WatchCard } from './watch-card.js';

export function LivePage({ api, overview }: { api: Api; overview: Overview | undefined }): VNode {
  return (
    <>
      <h1>Live</h1>
      <WatchCard api={api} />
      {overview?.samples && (
        <>
          <div class="columns">
            <HotKeys samples={overview.samples} />
            <LargestKeys samples={overview.samples} keyCount={keyCountOf(overview)} />
          </div>
          <LongCommands samples={overview.samples} />
          <SlowRequests samples={overview.samples} />
          <Pauses samples={overview.samples} />
        </>
      )}
    </>
  );
}

/** A key's name, with a bar of width `share` (0 to 1) below it. */
function KeyCell({ name: key, share }: { name: KeyName; share?: number }): VNode {
  const { name, escaped, database } = key;
  return (
    <>
      <KeyLink db={database} name={escaped ? unescaped(name) : bytesOfText(name)} />{' '}
      {database > 0 && <Badge>db {database}</Badge>}
      {share !== undefined && <div class="bar" style={{ width: `${100 * share}%` }} />}
    </>
  );
}

function idOf({ key }: { key: KeyName }): string {
  return JSON.stringify(key);
}

function HotKeys({ samples: { hot_keys: keys } }: { samples: Samples }): VNode {
  const rates = keys.map(({ key, reads_per_minute: reads, writes_per_minute: writes }) => ({
    key,
    reads: reads / 60,
    writes: writes / 60,
  }));
  const highest = Math.max(1, ...rates.map(({ reads, writes }) => reads + writes));
  const rate = (value: number): string => compact(Number(value.toFixed(1)));
  return (
    <Card title="Hottest keys" note="Estimated from samples">
      <Table
        label="Hottest keys"
        rows={rates}
        idOf={idOf}
        empty="No key that you may read was used in the last seconds."
        columns={[
          {
            title: 'Key',
            class: 'wide',
            cell: (row) => <KeyCell name={row.key} share={(row.reads + row.writes) / highest} />,
          },
          { title: 'Reads/s', class: 'number', cell: ({ reads }) => rate(reads) },
          { title: 'Writes/s', class: 'number', cell: ({ writes }) => rate(writes) },
        ]}
      />
    </Card>
  );
}

function LargestKeys(props: { samples: Samples; keyCount: number | undefined }): VNode {
  const { samples, keyCount } = props;
  const { largest_keys: keys, keys_examined: examined } = samples;
  const largest = Math.max(1, keys[0]?.bytes ?? 0);
  const note =
    keyCount === undefined
      ? 'Among the keys examined so far'
      : `${count(Math.min(examined, keyCount))} of ${counted(keyCount, 'key')} examined`;
  return (
    <Card title="Largest keys" note={note}>
      <Table
        label="Largest keys"
        rows={keys}
        idOf={idOf}
        empty="No key that you may read was found so far."
        columns={[
          {
            title: 'Key',
            class: 'wide',
            cell: ({ key, bytes }) => <KeyCell name={key} share={bytes / largest} />,
          },
          { title: 'Type', cell: ({ type }) => <TypeBadge type={type} /> },
          { title: 'Size', class: 'number', cell: ({ bytes }) => sizeText(bytes) },
        ]}
      />
    </Card>
  );
}

function LongCommands({ samples }: { samples: Samples }): VNode {
  return (
    <Card title="Long commands" note="Last five minutes; other requests waited for these">
      <Table
        label="Long commands"
        rows={samples.long_commands ?? []}
        empty="No command that you may see has run long."
        columns={[
          { title: 'Time', cell: (row) => <span class="muted">{timeOfDay(row.time_ms)}</span> },
          { title: 'Command', cell: ({ command }) => command },
          { title: 'Client', class: 'wide', cell: (row) => <Stored text={row.client_name} /> },
          { title: 'Address', cell: ({ address }) => address },
          { title: 'Principal', cell: ({ principal }) => visible(principal) },
          { title: 'Duration', class: 'number', cell: (row) => latency(row.duration_us) },
        ]}
      />
    </Card>
  );
}

function SlowRequests({ samples }: { samples: Samples }): VNode {
  return (
    <Card
      title="Slowest commands"
      note="Last five minutes; commands that arrive together share a row"
    >
      <Table
        label="Slowest commands"
        rows={samples.slow_requests}
        empty="None that you may see."
        columns={[
          { title: 'Time', cell: (row) => <span class="muted">{timeOfDay(row.time_ms)}</span> },
          { title: 'Commands', cell: ({ commands }) => commands.join(', ') },
          { title: 'First key', class: 'wide', cell: ({ key }) => key && <KeyCell name={key} /> },
          { title: 'Ops', class: 'number', cell: ({ ops }) => count(ops) },
          { title: 'Duration', class: 'number', cell: (row) => latency(row.duration_us) },
        ]}
      />
    </Card>
  );
}

const PAUSE_CAUSES: Readonly<Record<string, string>> = {
  command: 'A long command',
  apply: 'Applying a large change',
  transfer: 'Handling a large message',
};

function Pauses({ samples }: { samples: Samples }): VNode {
  return (
    <Card title="Pauses" note="Last hour; a paused node serves nothing else">
      <Table
        label="Pauses"
        rows={samples.pauses}
        empty="No node has paused in the last hour."
        columns={[
          { title: 'Time', cell: (row) => <span class="muted">{timeOfDay(row.time_ms)}</span> },
          { title: 'Node', cell: (row) => row.node_id },
          {
            title: 'Cause',
            class: 'wide',
            cell: ({ command, failed, reason }) => (
              <>
                {command || (PAUSE_CAUSES[reason] ?? reason)} {failed && <Badge>rolled back</Badge>}
              </>
            ),
          },
          { title: 'Duration', class: 'number', cell: (row) => latency(row.duration_us) },
        ]}
      />
    </Card>
  );
}

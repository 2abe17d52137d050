/** Pub/sub: the channels that have subscribers, a subscription, and publishing. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { Database } from '../api/execute.js';
import { type Bytes, escaped, unescaped } from '../ui/bytes.js';
import { TextField, ValueField, valueIn } from '../ui/fields.js';
import { count, counted } from '../ui/format.js';
import { Badge, Card, Failure, type Field, Name, onFields, Table } from '../ui/parts.js';
import { useLoad } from '../ui/use-load.js';
import { type Subscription, SubscriptionCard } from './subscription-card.js';

interface Channel {
  readonly name: Bytes;
  readonly isShard: boolean;
  readonly subscribers: number;
}

const POLL_MS = 2_000;

export function ChannelsPage({ api }: { api: Api }): VNode {
  const [subscription, subscribe] = useState<Subscription | undefined>(undefined);
  return (
    <>
      <h1>Pub/sub</h1>
      <SubscriptionCard api={api} subscription={subscription} subscribe={subscribe} />
      <div class="columns">
        <Channels api={api} subscribe={subscribe} />
        <Publish api={api} />
      </div>
    </>
  );
}

function Channels(props: { api: Api; subscribe(subscription: Subscription): void }): VNode {
  const [round, setRound] = useState(0);
  const { value, error, isLoading } = useLoad(
    (signal) =>
      props.api.json<{ channels: Channel[]; total: number }>('./api/channels', { signal }),
    [round],
  );
  useEffect(() => {
    if (isLoading) return undefined;
    const timer = setInterval(() => document.hidden || setRound((before) => before + 1), POLL_MS);
    return () => clearInterval(timer);
  }, [isLoading]);
  const { channels = [], total = 0 } = value ?? {};
  const note =
    total > channels.length ? `The first ${count(channels.length)} of ${count(total)}` : '';
  return (
    <Card title="Channels" note={note}>
      <Failure error={error} />
      {value && (
        <Table
          label="Channels"
          rows={channels}
          idOf={({ name, isShard }) => `${isShard} ${name}`}
          empty="No channel that you may read has a subscriber."
          columns={[
            {
              title: 'Channel',
              class: 'wide',
              cell: ({ name, isShard }) => (
                <>
                  <Name bytes={name} bytesMax={300} /> {isShard && <Badge>shard</Badge>}
                </>
              ),
            },
            { title: 'Subscribers', class: 'number', cell: (row) => count(row.subscribers) },
            {
              title: 'Actions',
              class: 'actions',
              cell: ({ name, isShard }) => (
                <button
                  type="button"
                  class="small"
                  aria-label={`Subscribe to ${escaped(name.slice(0, 100))}`}
                  onClick={() =>
                    props.subscribe({ kind: isShard ? 'shard_channel' : 'channel', name })
                  }
                >
                  Subscribe
                </button>
              ),
            },
          ]}
        />
      )}
    </Card>
  );
}

function Publish({ api }: { api: Api }): VNode {
  const [result, setResult] = useState<{ text?: string; error?: unknown }>({});
  const publish = async (field: Field): Promise<string> => {
    const command = [field('command'), unescaped(field('channel')), valueIn(field, 'message')];
    return `Sent to ${counted(Number(await new Database(api, 0).run(command)), 'subscriber')}.`;
  };
  const submit = onFields((field) => {
    setResult({});
    publish(field).then(
      (text) => setResult({ text }),
      (error: unknown) => setResult({ error }),
    );
  });
  return (
    <Card title="Publish">
      <form class="stack" aria-label="Publish" onSubmit={submit}>
        <div class="row fields">
          <label>
            To
            <select name="command">
              <option value="PUBLISH">Channel</option>
              <option value="SPUBLISH">Shard channel</option>
            </select>
          </label>
          <TextField label="Name" name="channel" required />
        </div>
        <ValueField label="Message" name="message" isShort />
        <Failure error={result.error} />
        <div class="row">
          <output class="muted grow">{result.text}</output>
          <button type="submit" class="primary">
            Publish
          </button>
        </div>
      </form>
    </Card>
  );
}

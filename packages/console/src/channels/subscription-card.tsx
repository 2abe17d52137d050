/** Shows the latest messages of a channel or a pattern. */
import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Api } from '../api/client.js';
import { bytesOf, type Reply } from '../api/execute.js';
import { type Bytes, escaped, unescaped } from '../ui/bytes.js';
import { FeedTable, feedStatus } from '../ui/feed-table.js';
import { TextField } from '../ui/fields.js';
import { Card, Clipped, Failure, Name, onFields } from '../ui/parts.js';
import { type FeedSource, useFeed } from '../ui/use-feed.js';

export interface Subscription {
  /** The parameter of `/v1/subscribe`. */
  readonly kind: string;
  readonly name: Bytes;
}

interface Message {
  readonly channel: Bytes;
  /** Only the start is kept. */
  readonly start: Bytes;
  readonly length: number;
}

interface SubscriptionCardProps {
  readonly api: Api;
  readonly subscription: Subscription | undefined;
  subscribe(subscription: Subscription | undefined): void;
}

const MESSAGE_BYTES_MAX = 2_000;

function messagesOf(api: Api, { kind, name }: Subscription): FeedSource<Message> {
  const query = { [`${kind}_base64`]: btoa(name) };
  return {
    open: (signal) => api.send('subscribe', { query, signal }),
    onEvent: (event, json, feed) => {
      if (event === 'subscribed') feed.started();
      if (event === 'gap') feed.note('Some messages may be missing here.');
      if (event !== 'message') return;
      const data: { channel: Reply; message: Reply } = JSON.parse(json);
      const message = bytesOf(data.message);
      // A slice would keep the whole message in memory.
      const start = [...message.slice(0, MESSAGE_BYTES_MAX + 3)].join('');
      feed.add({ channel: bytesOf(data.channel), start, length: message.length });
    },
  };
}

export function SubscriptionCard({ api, subscription, subscribe }: SubscriptionCardProps): VNode {
  const source = useMemo(() => subscription && messagesOf(api, subscription), [api, subscription]);
  const feed = useFeed(source);
  const isSubscribed = feed.state !== 'stopped';
  const [kind, setKind] = useState('pattern');
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (subscription === undefined) return;
    setKind(subscription.kind);
    input.current!.value = escaped(subscription.name);
    input.current!.scrollIntoView({ block: 'nearest' });
  }, [subscription]);
  const toggle = onFields((field) =>
    subscribe(isSubscribed ? undefined : { kind, name: unescaped(field('name')) }),
  );
  return (
    <Card title="Subscribe" note={feedStatus(feed, 'Subscribed', 'message')}>
      <form class="row fields" aria-label="Subscribe" onSubmit={toggle}>
        <label>
          To
          <select
            value={kind}
            disabled={isSubscribed}
            onInput={(event) => setKind(event.currentTarget.value)}
          >
            <option value="pattern">Pattern</option>
            <option value="channel">Channel</option>
            <option value="shard_channel">Shard channel</option>
          </select>
        </label>
        <TextField
          label="Name"
          name="name"
          defaultValue="*"
          readOnly={isSubscribed}
          inputRef={input}
          required
        />
        <button type="submit" class={isSubscribed ? '' : 'primary'}>
          {isSubscribed ? 'Stop' : 'Subscribe'}
        </button>
      </form>
      <Failure error={feed.error} />
      <FeedTable
        label="Messages"
        feed={feed}
        columns={[
          {
            title: 'Channel',
            class: 'half',
            cell: ({ channel }) => <Name bytes={channel} bytesMax={300} />,
          },
          {
            title: 'Message',
            class: 'wide',
            cell: ({ start, length }) => (
              <Clipped bytes={start} bytesMax={MESSAGE_BYTES_MAX} length={length} />
            ),
          },
        ]}
      />
    </Card>
  );
}

/** Turns keyspace events into the messages that Redis publishes for them. */
import { type Bytes, databaseOfStored, keyOfStored, keyspaceEventBit } from '@cashe/codec';
import type { Publication } from './evaluate/environment.js';

export interface ChannelMessage {
  readonly channel: Bytes;
  readonly message: Bytes;
  readonly isSharded: boolean;
  /** For a keyspace event, its key. Only subscribers that may read the key get the message. */
  readonly key: Bytes | undefined;
}

const KEYSPACE = keyspaceEventBit('K');
const KEYEVENT = keyspaceEventBit('E');

/** The class and name of the event for each kind of change that the store reports. */
const EVENTS = {
  set: ['$', 'set'],
  delete: ['g', 'del'],
  touch: ['g', 'expire'],
  expire: ['x', 'expired'],
  expireFields: ['h', 'hexpired'],
  evict: ['e', 'evicted'],
  flush: undefined,
} as const;

export type StoreEvent = keyof typeof EVENTS;

export function eventOf(kind: StoreEvent, storedKey: Bytes): Publication | undefined {
  const known = EVENTS[kind];
  if (known === undefined) return undefined;
  const [eventClass, event] = known;
  const database = databaseOfStored(storedKey);
  return { kind: 'event', eventClass, event, database, key: keyOfStored(storedKey) };
}

/**
 * Whether the `cache.notify_keyspace_events` flags produce any events. As in Redis, that takes K or
 * E, and at least one event class.
 */
export function publishesEvents(flags: number): boolean {
  const channels = KEYSPACE | KEYEVENT;
  return (flags & channels) !== 0 && (flags & ~channels) !== 0;
}

export function messagesOf(publication: Publication, flags: number): readonly ChannelMessage[] {
  if (publication.kind === 'call') return [];
  if (publication.kind === 'message') {
    const { channel, message, isSharded } = publication;
    return [{ channel, message, isSharded, key: undefined }];
  }
  const { eventClass, event, database, key } = publication;
  const messages: ChannelMessage[] = [];
  if ((flags & keyspaceEventBit(eventClass)) === 0) return messages;
  if ((flags & KEYSPACE) !== 0) {
    const channel = `__keyspace@${database}__:${key}`;
    messages.push({ channel, message: event, isSharded: false, key });
  }
  if ((flags & KEYEVENT) !== 0) {
    const channel = `__keyevent@${database}__:${event}`;
    messages.push({ channel, message: key, isSharded: false, key });
  }
  return messages;
}

/** The reply types that commands declare, by name. */
import type { ReplyType } from '@cashe/codec';

const optional = (type: ReplyType): ReplyType => ({ optional: type });
const list = (type: ReplyType): ReplyType => ({ list: type });
const tuple = (items: Readonly<Record<string, ReplyType>>): ReplyType => ({ tuple: items });

const strings = list('string');
const scored = { member: 'string', score: 'double' } as const;
const entryOf = (fields: ReplyType): ReplyType => tuple({ id: 'text', fields });
const entryFields: ReplyType = { map: 'string', isFlat: true };
const entries = list(entryOf(entryFields));
const ids = list('text');
const fieldValue = { field: 'string', value: 'string' } as const;
const position = tuple({ longitude: 'double', latitude: 'double' });
const streamFields = {
  length: 'integer',
  'last-generated-id': 'text',
  'max-deleted-entry-id': 'text',
  'entries-added': 'integer',
  'recorded-first-entry-id': 'text',
} as const;
const pageOf = (name: string, items: ReplyType): ReplyType =>
  tuple({ cursor: 'text', [name]: items });

export type ReplyName =
  | 'any'
  | 'status'
  | 'status?'
  | 'integer'
  | 'integer?'
  | 'long'
  | 'longs'
  | 'longs?[]'
  | 'string'
  | 'string?'
  | 'double'
  | 'double?'
  | 'strings'
  | 'strings?'
  | 'strings?[]'
  | 'integers'
  | 'doubles?[]'
  | 'map'
  | 'keyPage'
  | 'memberPage'
  | 'fieldPage'
  | 'scorePage'
  | 'fieldValues'
  | 'matches'
  | 'scored'
  | 'scoredOrEmpty'
  | 'rankAndScore'
  | 'poppedElement'
  | 'poppedElements'
  | 'poppedMember'
  | 'poppedMembers'
  | 'positions'
  | 'places'
  | 'ids'
  | 'entries'
  | 'streams'
  | 'deliveries'
  | 'claimedEntries'
  | 'claimedIds'
  | 'pendingSummary'
  | 'pendingEntries'
  | 'streamInfo'
  | 'fullStreamInfo'
  | 'groupInfos'
  | 'consumerInfos';

export const replyTypes: Readonly<Record<ReplyName, ReplyType>> = {
  any: 'any',
  status: 'status',
  'status?': optional('status'),
  integer: 'integer',
  'integer?': optional('integer'),
  long: 'long',
  longs: list('long'),
  'longs?[]': list(optional('long')),
  string: 'string',
  'string?': optional('string'),
  double: 'double',
  'double?': optional('double'),
  strings,
  'strings?': optional(strings),
  'strings?[]': list(optional('string')),
  integers: list('integer'),
  'doubles?[]': list(optional('double')),
  map: { map: 'string' },
  keyPage: pageOf('keys', strings),
  memberPage: pageOf('members', strings),
  fieldPage: pageOf('entries', { chunks: fieldValue }),
  scorePage: pageOf('members', { chunks: { member: 'string', score: 'decimal' } }),
  fieldValues: list(tuple(fieldValue)),
  matches: { fields: { matches: 'any', len: 'integer' } },

  scored: list(tuple(scored)),
  scoredOrEmpty: { tuple: scored, mayBeEmpty: true },
  rankAndScore: optional(tuple({ rank: 'integer', score: 'double' })),
  poppedElement: optional(tuple({ key: 'string', element: 'string' })),
  poppedElements: optional(tuple({ key: 'string', elements: strings })),
  poppedMember: optional(tuple({ key: 'string', ...scored })),
  poppedMembers: optional(tuple({ key: 'string', members: list(tuple(scored)) })),

  positions: list(optional(position)),
  places: list({
    tuple: { member: 'string', distance: 'decimal', hash: 'integer', position },
    onlyWith: { distance: 'withDist', hash: 'withHash', position: 'withCoord' },
  }),

  ids,
  entries,
  streams: optional({ map: entries }),
  // The fields are null if a pending entry has been deleted.
  deliveries: optional({ map: list(entryOf(optional(entryFields))) }),
  claimedEntries: tuple({ cursor: 'text', entries, deletedIds: ids }),
  claimedIds: tuple({ cursor: 'text', ids, deletedIds: ids }),
  pendingSummary: tuple({
    count: 'integer',
    firstId: optional('text'),
    lastId: optional('text'),
    consumers: optional(list(tuple({ name: 'string', count: 'decimal' }))),
  }),
  pendingEntries: list(
    tuple({ id: 'text', consumer: 'string', idleMs: 'integer', deliveries: 'integer' }),
  ),
  streamInfo: {
    fields: {
      ...streamFields,
      groups: 'integer',
      'first-entry': optional(entryOf(entryFields)),
      'last-entry': optional(entryOf(entryFields)),
    },
  },
  fullStreamInfo: { fields: { ...streamFields, entries, groups: list('any') } },
  groupInfos: list({
    fields: {
      name: 'string',
      consumers: 'integer',
      pending: 'integer',
      'last-delivered-id': 'text',
      'entries-read': optional('integer'),
      lag: optional('integer'),
    },
  }),
  consumerInfos: list({ fields: { name: 'string', pending: 'integer', idle: 'integer' } }),
};

/** The `cache` section: cluster-wide capacity, eviction, TTL and read settings. */
import type { OptionSpecs } from '../option.js';
import { type SettingOptions, settingOption } from '../setting-option.js';

export type CacheValues = SettingOptions<'cache'>;

/** Drops the constant default of `cache.max_bytes`: the real default depends on node memory. */
const { fallback: _, ...maxBytes } = settingOption('bytesMax');

export const cacheOptions: OptionSpecs<CacheValues> = {
  'cache.capacity': {
    ...settingOption('entriesMax'),
    flag: { name: '--capacity', argument: 'ENTRIES' },
    help:
      'maximum number of entries on one node, so nodes beyond the replication factor add ' +
      'capacity; 0 or none: only max_bytes applies',
  },
  'cache.max_bytes': {
    ...maxBytes,
    flag: { name: '--max-bytes', argument: 'BYTES' },
    help:
      'memory limit for the entries on one node, such as 268435456 or 256MiB, ' +
      'so nodes beyond the replication factor add capacity',
    defaultText: 'sized to the memory of the initial members',
    example: '256MiB',
  },
  'cache.max_value_bytes': {
    ...settingOption('valueBytesMax'),
    flag: { name: '--max-value-bytes', argument: 'BYTES' },
    help:
      'size limit of one value, from 1KiB to 64MiB; ' +
      'the default is lower if a member has little memory',
  },
  'cache.max_request_bytes': {
    ...settingOption('requestBytesMax'),
    help:
      'size limit of the arguments of one command or transaction, up to 256MiB and never below ' +
      'max_value_bytes; 0: 128MiB, or less on a node with under 3.3GiB of memory',
  },
  'cache.max_reply_bytes': {
    ...settingOption('replyBytesMax'),
    help:
      'size limit of the reply and the changes of one command or transaction; ' +
      'as max_request_bytes',
  },
  'cache.max_command_ms': {
    ...settingOption('commandMsMax'),
    help:
      'time limit of one command, transaction or script, from 100 to 60000; its node serves ' +
      'nothing else meanwhile; 0: 3000',
  },
  'cache.eviction': {
    ...settingOption('eviction'),
    flag: { name: '--eviction', argument: 'POLICY' },
    help:
      'when full: lru or allkeys-lru (evict the least recently used keys), volatile-lru (only ' +
      'those with a TTL) or noeviction (reject writes)',
  },
  'cache.default_ttl_ms': {
    ...settingOption('defaultTtlMs'),
    flag: { name: '--default-ttl', argument: 'MS' },
    help: 'time to live of entries that are set without one; 0 or none: they do not expire',
  },
  'cache.ttl_after_restart': {
    ...settingOption('ttlAfterRestart'),
    flag: { name: '--ttl-after-restart', argument: 'MODE' },
    help:
      'after a restart of all nodes: continue (TTLs count the downtime, by the wall clock) or ' +
      'reset (TTLs restart at full length, as lock TTLs always do)',
  },
  'cache.entry_bytes': {
    ...settingOption('entryBytes'),
    help: 'bytes charged per entry in addition to its key and value; 28 more with a TTL',
  },
  'cache.reads': {
    ...settingOption('reads'),
    flag: { name: '--reads', argument: 'MODE' },
    help: 'lease (fastest; it relies on clocks) or quorum (a majority confirms each read)',
  },
  'cache.notify_keyspace_events': {
    ...settingOption('notifyKeyspaceEvents'),
    flag: { name: '--notify-keyspace-events', argument: 'LETTERS' },
    help: 'keyspace events to publish to Redis subscribers, in the letters of Redis, such as KEA',
  },
};

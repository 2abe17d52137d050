/** The section `cache`: what the cluster keeps; replicated, stated when it is founded. */
import type { OptionSpecs } from '../option.js';
import { type SettingOptions, settingOption } from '../setting-option.js';

export type CacheValues = SettingOptions<'cache'> & { readonly 'cache.max_value_bytes': number };

/** Its default follows from the machine. */
const { fallback: _, ...maxBytes } = settingOption('bytesMax');

export const cacheOptions: OptionSpecs<CacheValues> = {
  'cache.capacity': {
    ...settingOption('entriesMax'),
    flag: { name: '--capacity', argument: 'ENTRIES' },
    help:
      'entries that one node keeps at most, so more nodes than copies hold more; ' +
      '0 or none: no limit but that of bytes',
  },
  'cache.max_bytes': {
    ...maxBytes,
    flag: { name: '--max-bytes', argument: 'BYTES' },
    help:
      'memory that one node gives to entries, such as 268435456 or 256MiB, ' +
      'so more nodes than copies hold more',
    defaultText: 'what the memory of every founder has room for',
    example: '256MiB',
  },
  'cache.max_value_bytes': {
    ...settingOption('valueBytesMax'),
    flag: { name: '--max-value-bytes', argument: 'BYTES' },
    help: 'size limit of one value, from 1KiB to 8MiB; cannot be changed after bootstrap',
  },
  'cache.eviction': {
    ...settingOption('eviction'),
    flag: { name: '--eviction', argument: 'POLICY' },
    help: 'when full: lru (least recently used keys go) or noeviction (writes are refused)',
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
      'reset (they start again at full length, as those of locks always do)',
  },
  'cache.entry_bytes': {
    ...settingOption('entryBytes'),
    help: 'what an entry counts beside key and value; 28 more with a time to live',
  },
  'cache.reads': {
    ...settingOption('reads'),
    flag: { name: '--reads', argument: 'MODE' },
    help: 'quorum (a majority confirms each read) or lease (faster; it relies on clocks)',
  },
};

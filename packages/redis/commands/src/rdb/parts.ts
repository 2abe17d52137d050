/** The content of one RDB value, in parts that are small enough to handle one at a time. */
import type { Bytes } from '@cashe/codec';

/** Stream IDs are in their text form, `ms-sequence`. Times are Unix times in ms. */
export type RdbPart =
  | { readonly kind: 'string' | 'item' | 'member'; readonly value: Bytes }
  | {
      readonly kind: 'field';
      readonly name: Bytes;
      readonly value: Bytes;
      /** 0 if the field has no TTL of its own. */
      readonly expiresAtMs: number;
    }
  | { readonly kind: 'scored'; readonly member: Bytes; readonly score: number }
  | { readonly kind: 'entry'; readonly id: Bytes; readonly fields: readonly Bytes[] }
  /** Follows the entries of a stream, and precedes its groups. */
  | {
      readonly kind: 'stream';
      readonly lastId: Bytes;
      readonly entriesAdded: bigint;
      readonly maxDeletedId: Bytes;
    }
  /** The arguments of CASHE.XRESTORE for a group, a consumer or a pending entry. */
  | { readonly kind: 'group'; readonly args: readonly Bytes[] }
  /** The key has something that Cashe cannot hold, or Cashe cannot hold the key at all. */
  | { readonly kind: 'lost' | 'unsupported'; readonly reason: string };

/** The type bytes of values. Valkey 9 gives those above STREAM_3 its own meanings. */
export const RdbType = {
  STRING: 0,
  LIST: 1,
  SET: 2,
  ZSET_TEXT: 3,
  HASH: 4,
  ZSET: 5,
  MODULE_PRERELEASE: 6,
  MODULE: 7,
  HASH_ZIPMAP: 9,
  LIST_ZIPLIST: 10,
  SET_INTSET: 11,
  ZSET_ZIPLIST: 12,
  HASH_ZIPLIST: 13,
  LIST_ZIPLISTS: 14,
  STREAM_1: 15,
  HASH_LISTPACK: 16,
  ZSET_LISTPACK: 17,
  LIST_LISTPACKS: 18,
  STREAM_2: 19,
  SET_LISTPACK: 20,
  STREAM_3: 21,
  VALKEY_HASH_TTLS: 22,
  HASH_TTLS_PRERELEASE: 22,
  HASH_LISTPACK_TTLS_PRERELEASE: 23,
  HASH_TTLS: 24,
  HASH_LISTPACK_TTLS: 25,
  STREAM_4: 26,
  STREAM_5: 27,
  ARRAY: 28,
} as const;

/** Valkey 9 numbers its RDB versions from here. */
export const VALKEY_VERSION_MIN = 80;

export const PRODUCERS_LOST = 'the idempotency records of a stream are not supported';

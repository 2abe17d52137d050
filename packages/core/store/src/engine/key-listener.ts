import type { KeySpan } from '@cashe/codec';

/** 'touch' is a change of the TTL. */
export type KeyEvent = 'set' | 'delete' | 'expire' | 'expireFields' | 'evict' | 'touch' | 'flush';

/**
 * Called during each change of a key, so it must not read the engine or keep `key`. `isEffect` is
 * true if a Redis command made the change. A flush is reported once, with the empty key of its
 * database. So is the invalidation of a tag that is in use, with the tag in place of a key.
 */
export type KeyListener = (kind: KeyEvent | 'tag', key: KeySpan, isEffect: boolean) => void;

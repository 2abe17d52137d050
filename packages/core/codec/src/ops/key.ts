import { Code } from '../code.js';
import {
  FEW_TAGS_MAX,
  KEY_BYTES_MAX,
  KEY_TAGS_BYTES_MAX,
  SHORT_TAG_BYTES_MAX,
  TAG_LINK_BYTES,
  TAG_NAME_BYTES_MAX,
  TAG_OVERHEAD_BYTES,
  TAGS_MAX,
} from '../limits.js';
import { isWellFormed, utf8Bytes } from '../wire/utf8.js';
import { withoutHiddenTag } from './hidden-tag.js';

/** The reason for a rejection: an error code and a human-readable message. */
export interface OpRejection {
  readonly code: Code;
  readonly message: string;
}

export function keyBytesOf(key: string): number {
  return utf8Bytes(key);
}

/** A key must be 1 to 16,384 bytes of UTF-8 with no lone surrogate. Returns undefined if valid. */
export function validateKey(key: string): OpRejection | undefined {
  const bytes = utf8Bytes(key);
  if (bytes === 0) return { code: Code.INVALID_ARGUMENT, message: 'the key is empty' };
  if (bytes > KEY_BYTES_MAX) {
    const message = `the key has ${bytes} bytes, more than ${KEY_BYTES_MAX}`;
    return { code: Code.TOO_LARGE, message };
  }
  if (bytes !== key.length && !isWellFormed(key)) {
    return { code: Code.INVALID_ARGUMENT, message: 'the key has a lone surrogate' };
  }
  return undefined;
}

/** Returns a validation error, or undefined if a key may have these tags. */
export function tagsError(tags: readonly string[]): string | undefined {
  return limitError(withoutHiddenTag(tags));
}

function limitError(tags: readonly string[]): string | undefined {
  if (tags.length > TAGS_MAX) return `a key may have at most ${TAGS_MAX} tags`;
  let totalBytes = 0;
  for (const tag of tags) {
    const bytes = utf8Bytes(tag);
    totalBytes += bytes;
    if (bytes === 0) return 'a tag is empty';
    if (bytes > TAG_NAME_BYTES_MAX) {
      return `a tag has ${bytes} bytes, more than ${TAG_NAME_BYTES_MAX}`;
    }
    if (bytes !== tag.length && !isWellFormed(tag)) return 'a tag has a lone surrogate';
  }
  if (totalBytes <= KEY_TAGS_BYTES_MAX) return undefined;
  return `the tags of a key have ${totalBytes} bytes, more than ${KEY_TAGS_BYTES_MAX}`;
}

/** Whether a key with these tags needs `FeatureFormat.manyTags`. */
export function exceedsOldTagLimits(tags: readonly string[]): boolean {
  return tags.length > FEW_TAGS_MAX || tags.some(isLongTag);
}

function isLongTag(tag: string): boolean {
  return 3 * tag.length > SHORT_TAG_BYTES_MAX && utf8Bytes(tag) > SHORT_TAG_BYTES_MAX;
}

/**
 * The number of keys that a key with so many tags counts as, wherever the work of one log entry is
 * limited. Part of the log format.
 */
export function weightOfTags(count: number): number {
  return count <= FEW_TAGS_MAX ? 1 : Math.ceil(count / FEW_TAGS_MAX);
}

/** Returns the bytes that a key's tags count against the cache limit if no other key has them. */
export function chargeOfTags(tags: readonly string[]): number {
  let bytes = 0;
  for (const tag of tags) bytes += TAG_LINK_BYTES + TAG_OVERHEAD_BYTES + utf8Bytes(tag);
  return bytes;
}

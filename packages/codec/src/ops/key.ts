import { Code } from '../code.js';
import { KEY_BYTES_MAX, TAG_NAME_BYTES_MAX, TAGS_MAX } from '../limits.js';
import { isWellFormed, utf8Bytes } from '../wire/utf8.js';

/** Why something is refused: a code and a sentence for people. */
export interface Refusal {
  readonly code: Code;
  readonly message: string;
}

/** Bytes of the key in UTF-8. */
export function keyBytesOf(key: string): number {
  return utf8Bytes(key);
}

/** R20: 1 to 1,024 bytes of UTF-8, no lone surrogate. Undefined when the key is good. */
export function validateKey(key: string): Refusal | undefined {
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

/** What is wrong with the tags of a key; undefined: nothing. */
export function tagsError(tags: readonly string[]): string | undefined {
  if (tags.length > TAGS_MAX) return `a key has up to ${TAGS_MAX} tags`;
  for (const tag of tags) {
    const bytes = utf8Bytes(tag);
    if (bytes === 0) return 'a tag is empty';
    if (bytes > TAG_NAME_BYTES_MAX) {
      return `a tag has ${bytes} bytes, more than ${TAG_NAME_BYTES_MAX}`;
    }
    if (bytes !== tag.length && !isWellFormed(tag)) return 'a tag has a lone surrogate';
  }
  return undefined;
}

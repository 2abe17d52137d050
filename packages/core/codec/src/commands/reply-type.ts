/**
 * The declared type of a command's reply in RESP3. The SDK derives its return types from it, and
 * its conversion of nested arrays to objects.
 */

/**
 * `string` is data, which may be binary. `text` is always text, such as an ID. `long` is an integer
 * that can exceed 2^53. `decimal` is a number that is sent as a string.
 */
type ScalarReplyType =
  | ('status' | 'string' | 'text' | 'integer' | 'long' | 'double' | 'decimal')
  | 'any';

export type ReplyType =
  | ScalarReplyType
  /** May be null. */
  | { readonly optional: ReplyType }
  | { readonly list: ReplyType }
  /** A map with any names, or an array that alternates names and values. */
  | { readonly map: ReplyType; readonly isFlat?: true }
  /** A map with these names. */
  | { readonly fields: Readonly<Record<string, ReplyType>> }
  /**
   * An array with one item for each name. `onlyWith` names the option without which an item is left
   * out. With `mayBeEmpty`, an empty array stands for null.
   */
  | {
      readonly tuple: Readonly<Record<string, ReplyType>>;
      readonly onlyWith?: Readonly<Record<string, string>>;
      readonly mayBeEmpty?: true;
    }
  /** An array that repeats these items, without nesting. */
  | { readonly chunks: Readonly<Record<string, ReplyType>> };

/**
 * The reply for each option or subcommand that changes it, by its name in the SDK. The first that
 * matches applies. A name such as `STREAM full` needs all its words.
 */
export type ReplyVariants = Readonly<Record<string, ReplyType>>;

/**
 * Predicts the reply to a script's call that has missed something. Many scripts fail on a missing
 * value, as in `cjson.decode(redis.call('GET', key))`, and would reveal one key per pass. With the
 * reply to a similar call they run on. Such a pass is discarded, so a wrong prediction only costs
 * time.
 */
import type { CommandArgs, Reply } from '@cashe/codec';

/** Calls are compared by the beginnings of their first arguments. */
const ARGUMENTS_MAX = 3;
const ARGUMENT_BYTES_MAX = 256;
const SHAPES_MAX = 1024;
/** A script may loop on predictions, so it gets only this many for each real reply. */
const PREDICTIONS_PER_REPLY = 16;
/** A script that follows references is led back to the same key, and reveals nothing there. */
const REPEATS_MAX = 8;
const SEPARATORS = /[:/._|{}]/;

export class ReplyPredictor {
  /** The latest real reply to a call of each shape. */
  readonly #replies = new Map<string, Reply>();
  #predictionsLeft = 0;
  #hasPredicted = false;
  #repeatsLeft: number = REPEATS_MAX;

  learn(args: CommandArgs, reply: Reply): void {
    // The calls that follow a prediction must not earn further ones.
    if (!this.#hasPredicted) this.#predictionsLeft += PREDICTIONS_PER_REPLY;
    if (this.#replies.size >= SHAPES_MAX) this.#replies.clear();
    for (const shape of shapesOf(args)) this.#replies.set(shape, reply);
  }

  /** `isNew` says whether the call has requested something that no earlier one has. */
  predict(args: CommandArgs, isNew: boolean): Reply | undefined {
    this.#hasPredicted = true;
    this.#repeatsLeft = isNew ? REPEATS_MAX : this.#repeatsLeft - 1;
    if (this.#repeatsLeft < 0 || this.#predictionsLeft-- <= 0) return undefined;
    const shape = shapesOf(args).find((one) => this.#replies.has(one));
    return shape === undefined ? undefined : this.#replies.get(shape);
  }
}

/** Describes a call without its ids, from the most to the least exact form. */
function shapesOf(args: CommandArgs): string[] {
  const [name] = args;
  const words = args
    .slice(1, 1 + ARGUMENTS_MAX)
    .map((argument) => argument.slice(0, ARGUMENT_BYTES_MAX).split(SEPARATORS))
    .map((parts) => parts.map((part) => (/\d/.test(part) ? '#' : part)));
  const [key = [], ...others] = words;
  const rest = others.join(' ');
  return [
    `${name} ${key} ${rest}`,
    `${name} ${key[0]},*,${key.at(-1)} ${rest}`,
    `${name} ${key.slice(0, -1)},* ${rest}`,
    `${name} ${key}`,
    `${name}`,
  ];
}

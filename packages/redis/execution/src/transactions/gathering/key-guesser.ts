/**
 * Guesses the next keys of a script that rejects predicted replies, as by checking each value's id.
 * If a missing key contains an element of a list that the script has, the next elements probably
 * name the next keys. A wrong guess only costs a fetch.
 *
 * Known limit: neither predictions nor guesses help if each value names the next key. Such a script
 * takes a pass for each key in a shard of which the coordinator has no replica. If its deadline
 * leaves no time for that, it gets the error that names a key group.
 */
import type { Bytes, Reply } from '@cashe/codec';

const GUESSES_PER_REPLY = 16;
const ELEMENTS_MAX = 65_536;

export class KeyGuesser {
  readonly #elements: Bytes[] = [];
  #replies = 0;

  /** Takes the script's arguments, or a real reply. */
  learn(reply: Reply): void {
    this.#replies += 1;
    const list =
      reply !== null && typeof reply === 'object' && 'items' in reply ? reply.items : reply;
    for (const element of Array.isArray(list) ? list : []) {
      if (this.#elements.length === ELEMENTS_MAX) return;
      if (typeof element === 'string') this.#elements.push(element);
    }
  }

  keysAfter(missing: Bytes): Bytes[] {
    let [id, next] = ['', 0];
    for (const [at, element] of this.#elements.entries()) {
      if (element.length > id.length && missing.includes(element)) [id, next] = [element, at + 1];
    }
    if (id === '') return [];
    const start = missing.lastIndexOf(id);
    const ids = this.#elements.slice(next, next + GUESSES_PER_REPLY * this.#replies);
    return ids.map((one) => missing.slice(0, start) + one + missing.slice(start + id.length));
  }
}

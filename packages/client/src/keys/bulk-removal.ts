/** `clear`, which takes several requests in a row. */

import { type Op, opFor } from '@cashe/codec/api';
import type { Core, OpCall } from '@cashe/engine';
import type { Calls } from '../calls/calls.js';
import { clearPage } from './conversions.js';
import { type ClearOptions, keyTables } from './options.js';

/**
 * Submits the pages of a clear. The clear keeps its place in the call order until the last page.
 * Otherwise a later call could edit a key first, and the clear would skip that key as newer, so its
 * old contents would survive.
 */
export class PlaceOfPages {
  readonly #core: Core;
  #call: OpCall | undefined;
  #place: OpCall | undefined;

  constructor(core: Core) {
    this.#core = core;
  }

  readonly submit: Core['submit'] = (caller, op, index) => {
    this.#call = this.#core.submit(Object.assign(caller, { place: this.#place }), op, index);
    return this.#call;
  };

  /**
   * If another page follows, call this method while the current page's result is being converted.
   */
  keep(): void {
    this.#place ??= this.#core.keepPlace(this.#call!);
  }

  leave(): void {
    if (this.#place !== undefined) this.#core.leavePlace(this.#place);
  }
}

export async function clearPages(
  core: Core,
  calls: Calls,
  prefix: string,
  options: ClearOptions,
): Promise<number> {
  const place = new PlaceOfPages(core);
  const conversion: typeof clearPage = {
    ...clearPage,
    read: (key, result) => {
      const page = clearPage.read(key, result);
      if (page.next !== undefined) place.keep();
      return page;
    },
  };
  const { onProgress } = options;
  let [total, next]: [number, Uint8Array | undefined] = [0, undefined];
  let keptLocks = 0;
  const makeOp = (): Op => opFor.clear(prefix, next);
  try {
    do {
      const table = keyTables.clear;
      const page = await calls.single(table, prefix, makeOp, conversion, options, place);
      total += page.removed;
      next = page.next;
      keptLocks += page.keptLocks;
      onProgress?.(total, keptLocks);
    } while (next !== undefined);
    return total;
  } finally {
    place.leave();
  }
}

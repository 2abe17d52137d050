/** `clear`, which takes several requests in a row. */
import { type Op, opFor } from '@cashe/codec/api';
import type { Core, OpCall } from '../core/index.js';
import { optionTables } from '../options/known-options.js';
import type { ClearOptions } from '../options/options.js';
import type { Calls } from './calls.js';
import { clearPage } from './conversions.js';

/**
 * Clears a prefix page by page. The clear keeps its place in the call order until the last page,
 * because it would spare a key that a later call has edited, and so that key's old contents.
 */
export async function clearPages(
  core: Core,
  calls: Calls,
  prefix: string,
  options: ClearOptions,
): Promise<number> {
  let call: OpCall;
  let place: OpCall | undefined;
  const inPlace: Pick<Core, 'submit'> = {
    submit: (caller, op, index) => {
      call = core.submit(Object.assign(caller, { place }), op, index);
      return call;
    },
  };
  const conversion: typeof clearPage = {
    ...clearPage,
    read: (key, result) => {
      const page = clearPage.read(key, result);
      if (page.next !== undefined) place ??= core.keepPlace(call);
      return page;
    },
  };
  const { onProgress } = options;
  let [total, next]: [number, Uint8Array | undefined] = [0, undefined];
  const makeOp = (): Op => opFor.clear(prefix, next);
  try {
    do {
      const table = optionTables.clear;
      const page = await calls.single(table, prefix, makeOp, conversion, options, inPlace);
      total += page.removed;
      next = page.next;
      onProgress?.(total);
    } while (next !== undefined);
    return total;
  } finally {
    if (place !== undefined) core.leavePlace(place);
  }
}

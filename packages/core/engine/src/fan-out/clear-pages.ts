/** The size and the result of one page of a clear. */
import { type ClearPage, encodeClearPage } from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import type { OpCall } from '../calls/op-call.js';
import type { Failure } from '../error.js';
import type { Groups } from './fan-out-call.js';

/** Approximate number of keys, over all groups, that a clear lists and deletes at a time. */
const chunkKeys = 4096;
const groupKeysMin = 64;

const response = {
  found: true,
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: 0,
  message: '',
} as const;

/** The number of keys to ask each group for. */
export function listingLimit(groupCount: number): number {
  return Math.max(groupKeysMin, Math.floor(chunkKeys / groupCount));
}

/** Only the last page waits for leases. Its listing comes after the deletes of all other pages. */
export function settleClear(
  ledger: CallLedger,
  groups: Groups,
  call: OpCall,
  page: ClearPage,
): void {
  const result = { ...response, value: encodeClearPage(page) };
  if (page.next !== undefined) ledger.read(call, result, 0);
  else groups.leased.settle(call, () => call.caller.onRead(call.index, result, 0));
}

/** If any deletes were already submitted, the outcome is unknown. */
export function failClear(
  ledger: CallLedger,
  call: OpCall,
  { code, message, outcome }: Failure,
  hasRemovals: boolean,
): void {
  const known = hasRemovals ? 'unknown' : outcome;
  const note = known === outcome ? '' : '; the clear may have removed some keys before that';
  ledger.failed(call, { code, message: message + note, outcome: known });
}

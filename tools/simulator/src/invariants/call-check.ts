/**
 * Holds a settled call against the ledger: what it was told must be what the log did between its
 * call and its return. Exact, and without a search, because the ledger knows the order.
 */
import { Code, opRule } from '@cashe/codec';
import { type CallRecord, CONDITION_FAILED, describe } from '../clients/call-record.js';
import { principalOf } from '../clients/principals.js';
import type { Executed, Ledger } from '../reference/ledger.js';
import type { ReferenceRecord } from '../reference/reference-cache.js';
import { SimulationFailure } from '../run/failure.js';
import type { Groups } from './groups.js';

/** As the SDK and as the rogue clients name it. */
const DENIED: ReadonlySet<string> = new Set([
  'PERMISSION_DENIED',
  `code ${Code.PERMISSION_DENIED}`,
]);

/** For a call that has just returned. */
export function checkCall(record: CallRecord, ledger: Ledger): void {
  if (DENIED.has(record.code)) checkDenied(record, ledger);
  if (record.code === CONDITION_FAILED) checkCondition(record, ledger);
  if (record.outcome !== 'committed') return;
  const { kind } = record;
  switch (kind) {
    case 'set':
      checkExecuted(record, ledger.setOf(record.value), ledger);
      break;
    case 'delete':
    case 'touch':
    case 'getAndTouch':
      if (record.found) checkExecuted(record, ledger.otherOf(record.revision), ledger);
      else checkStates(record, ledger, (state) => state === undefined);
      if (kind !== 'delete') ledger.leases.touched(record);
      break;
    case 'get':
      checkStates(record, ledger, (state) => isSeen(record, state));
      checkLease(record, ledger);
      break;
    case 'has':
    case 'ttl':
      checkStates(record, ledger, (state) => record.found === (state !== undefined));
      checkLease(record, ledger);
      break;
    default:
      kind satisfies never;
  }
}

/** What it was told was there is a reason, and was there. */
function checkCondition(record: CallRecord, ledger: Ledger): void {
  const { revision, ifAbsent = false, ifPresent = false, ifRevision = 0 } = record;
  const isOne = ifPresent ? revision > 0 : revision === ifRevision;
  const holds = ifAbsent ? revision === 0 : isOne;
  if (holds) refute('its condition holds for what was there', record);
  checkStates(record, ledger, (state) => (state?.revision ?? 0) === revision);
  const there = ledger.timeline.states(record.key, record.fromIndex, ledger.index);
  checkPrevious(
    record,
    there.find((state) => (state?.revision ?? 0) === revision),
  );
}

/** R19: it was told what it found, if it asked. */
function checkPrevious(record: CallRecord, before: ReferenceRecord | undefined): void {
  const { previous, returnPrevious = false } = record;
  const found = returnPrevious ? before : undefined;
  if (previous?.revision === found?.revision && previous?.value === found?.value) return;
  const expected = found === undefined ? 'nothing' : `${found.value} @${found.revision}`;
  refute(`it was to be told that it found ${expected}`, record);
}

/** At the end of a run: what was reported as not committed never took effect (R15, R29). */
export function checkNotCommitted(records: readonly CallRecord[], groups: Groups): void {
  for (const record of records) {
    if (record.kind !== 'set' || record.outcome !== 'notCommitted') continue;
    const executed = groups.ledgerOf(record.key).setOf(record.value);
    if (executed !== undefined) refute(`it took effect at ${executed.index}`, record);
  }
}

/**
 * Some policy denied it: one in force during the call, for a linearizable read; an earlier one for
 * a write, whose session may have been refused before, and for an answer of a replica that lags.
 */
function checkDenied(record: CallRecord, ledger: Ledger): void {
  const { client, key, kind, isStale, fromIndex } = record;
  const right = opRule(kind).does;
  const from = right === 'write' || isStale ? 0 : fromIndex;
  if (ledger.access.denied(from, principalOf(client), right, key)) return;
  refute(`no policy since ${from} denied it`, record);
}

function checkExecuted(record: CallRecord, executed: Executed | undefined, ledger: Ledger): void {
  if (executed === undefined) refute('it never took effect', record);
  const { index, key, revision, before } = executed;
  if (key !== record.key) refute(`it took effect on ${key}`, record);
  if (revision !== record.revision) refute(`it has revision ${revision}`, record);
  checkPrevious(record, before);
  if (index > record.fromIndex && index <= ledger.index) return;
  refute(`it took effect at ${index}, outside (${record.fromIndex}, ${ledger.index}]`, record);
}

/** A linearizable read saw a state of its own time; a stale one any, even one from before. */
function checkStates(
  record: CallRecord,
  ledger: Ledger,
  fits: (state: ReferenceRecord | undefined) => boolean,
): void {
  const { key, isStale, fromIndex } = record;
  const from = isStale ? 0 : fromIndex;
  if (ledger.timeline.states(key, from, ledger.index).some(fits)) return;
  // Where a stale read was answered it was checked that what is hidden was due.
  if (isStale && !record.found) return;
  const states = ledger.timeline.states(key, from, ledger.index);
  const known = states.map((state) => (state === undefined ? 'none' : state.value)).join(', ');
  refute(`the key was in (${from}, ${ledger.index}]: ${known}`, record);
}

function isSeen(record: CallRecord, state: ReferenceRecord | undefined): boolean {
  if (state === undefined || !record.found) return !record.found && state === undefined;
  const { value, revision, version } = state;
  return value === record.readValue && revision === record.revision && version === record.version;
}

function checkLease(record: CallRecord, ledger: Ledger): void {
  const { key, found, isStale, invokedMs } = record;
  if (!found || isStale) return;
  const state = ledger.at(key, ledger.index);
  if (state !== undefined) ledger.leases.found(key, state, invokedMs, ledger.term);
}

function refute(why: string, record: CallRecord): never {
  throw new SimulationFailure('safety', `${describe(record)}: ${why}`);
}

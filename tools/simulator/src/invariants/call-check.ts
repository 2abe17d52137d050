/**
 * Checks a completed call against the `Ledger`, the record of what the committed log did. The
 * call's result must match what happened between its start and its return. No search is needed,
 * because the ledger knows the commit order.
 */
import { Code, opRule } from '@cashe/codec';
import { type CallRecord, CONDITION_FAILED, describe } from '../clients/call-record.js';
import { principalOf } from '../clients/principals.js';
import type { Executed, Ledger } from '../reference/ledger.js';
import type { ReferenceRecord } from '../reference/reference-cache.js';
import { SimulationFailure } from '../run/failure.js';
import type { Groups } from './groups.js';

/**
 * The permission error in both recorded forms: SDK clients record its name, and `RogueClient` its
 * number.
 */
const DENIED: ReadonlySet<string> = new Set([
  'PERMISSION_DENIED',
  `code ${Code.PERMISSION_DENIED}`,
]);

/**
 * Checks one call's result. Call it as soon as the call returns, because it uses the current log
 * index as the end of the call.
 */
export function checkCall(record: CallRecord, groups: Groups): void {
  const ledger = groups.ledgerOf(record.key);
  if (DENIED.has(record.code)) checkDenied(record, groups);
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
      if (kind !== 'delete') ledger.ttlCheck.touched(record);
      break;
    case 'get':
      checkStates(record, ledger, (state) => isSeen(record, state));
      checkTtl(record, ledger);
      break;
    case 'has':
    case 'ttl':
      checkStates(record, ledger, (state) => record.found === (state !== undefined));
      checkTtl(record, ledger);
      break;
    default:
      kind satisfies never;
  }
}

/**
 * Checks a conditional write that failed. The revision it reported must violate the condition, and
 * the key must have had that revision during the call.
 */
function checkCondition(record: CallRecord, ledger: Ledger): void {
  const { revision, ifAbsent = false, ifPresent = false, ifRevision = 0 } = record;
  const isOne = ifPresent ? revision > 0 : revision === ifRevision;
  const holds = ifAbsent ? revision === 0 : isOne;
  if (holds) fail('the condition failed although the reported revision satisfies it', record);
  checkStates(record, ledger, (state) => (state?.revision ?? 0) === revision);
  const there = ledger.timeline.states(record.key, record.fromIndex, ledger.index);
  checkPrevious(
    record,
    there.find((state) => (state?.revision ?? 0) === revision),
  );
}

/** A write must return the previous value if and only if it requested it. */
function checkPrevious(record: CallRecord, before: ReferenceRecord | undefined): void {
  const { previous, returnPrevious = false } = record;
  const found = returnPrevious ? before : undefined;
  if (previous?.revision === found?.revision && previous?.value === found?.value) return;
  const expected = found === undefined ? 'nothing' : `${found.value} @${found.revision}`;
  fail(`the previous value should have been ${expected}`, record);
}

/** End-of-run check: no write reported as not committed may have taken effect. */
export function checkNotCommitted(records: readonly CallRecord[], groups: Groups): void {
  for (const record of records) {
    if (record.kind !== 'set' || record.outcome !== 'notCommitted') continue;
    const executed = groups.ledgerOf(record.key).setOf(record.value);
    if (executed !== undefined) fail(`the write took effect at ${executed.index}`, record);
  }
}

/**
 * Checks that some access policy denies a call that got a permission error. For a linearizable
 * read, that policy must have been active during the call. For a stale read it may be older,
 * because the replica may lag. For a write it may be older too, because the session may repeat an
 * earlier rejection. A shard checks its own copy of the policy before it redirects a call.
 */
function checkDenied(record: CallRecord, groups: Groups): void {
  const { client, key, kind, isStale, fromIndexes } = record;
  const right = opRule(kind).does;
  const denies = ({ access, group }: Ledger): boolean => {
    const from = right === 'write' || isStale ? 0 : (fromIndexes[group] ?? 0);
    return access.denied(from, principalOf(client), right, key);
  };
  if (groups.reachedBy(key).some(denies)) return;
  // The rogue client writes to any shard, which may have the meta group's policy before the owner.
  if (right === 'write' && denies(groups.meta.ledger)) return;
  fail('no access policy in force denies this call', record);
}

function checkExecuted(record: CallRecord, executed: Executed | undefined, ledger: Ledger): void {
  if (executed === undefined) fail('the write never took effect', record);
  const { index, key, revision, before } = executed;
  if (key !== record.key) fail(`the write took effect on ${key}`, record);
  if (revision !== record.revision) fail(`the log has revision ${revision}`, record);
  checkPrevious(record, before);
  if (index > record.fromIndex && index <= ledger.index) return;
  fail(`applied at index ${index}, outside (${record.fromIndex}, ${ledger.index}]`, record);
}

/**
 * A linearizable read must match a state that the key had during the call. A stale read may match
 * any state that the key ever had.
 */
function checkStates(
  record: CallRecord,
  ledger: Ledger,
  fits: (state: ReferenceRecord | undefined) => boolean,
): void {
  const { key, isStale, fromIndex } = record;
  const from = isStale ? 0 : fromIndex;
  if (ledger.timeline.states(key, from, ledger.index).some(fits)) return;
  // A stale read may miss a key whose TTL has passed before the log removes it. `StaleCheck`
  // verifies that case.
  if (isStale && !record.found) return;
  const states = ledger.timeline.states(key, from, ledger.index);
  const known = states.map((state) => (state === undefined ? 'none' : state.value)).join(', ');
  fail(`the key's values in (${from}, ${ledger.index}]: ${known}`, record);
}

function isSeen(record: CallRecord, state: ReferenceRecord | undefined): boolean {
  if (state === undefined || !record.found) return !record.found && state === undefined;
  const { value, revision, version } = state;
  return value === record.readValue && revision === record.revision && version === record.version;
}

function checkTtl(record: CallRecord, ledger: Ledger): void {
  const { key, found, isStale, invokedMs } = record;
  if (!found || isStale) return;
  const state = ledger.at(key, ledger.index);
  if (state !== undefined) ledger.ttlCheck.found(key, state, invokedMs, ledger.term);
}

function fail(why: string, record: CallRecord): never {
  throw new SimulationFailure('safety', `${describe(record)}: ${why}`);
}

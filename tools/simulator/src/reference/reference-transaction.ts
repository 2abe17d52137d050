import { Code, encodeTransactionResult, type StepResult, type Transaction } from '@cashe/codec';
import type { ReferenceCache, ReferenceRecord } from './reference-cache.js';

/** Executes a transaction and returns its encoded result, or undefined if its writes do not fit. */
export function transact(cache: ReferenceCache, asked: Transaction): Uint8Array | undefined {
  const { conditions, elseOps, ops } = asked;
  const succeeded = conditions.every(({ key, revision }) => cache.revisionOf(key) === revision);
  const results: StepResult[] = [];
  const isDone = cache.atomically(succeeded ? ops : elseOps, (op) => {
    if (op.kind === 'get') results.push(seen(cache.recordOf(op.key), cache.nowMs));
    else results.push({ ...nothing, found: cache.execute(op) === Code.OK });
  });
  if (!isDone) return undefined;
  return encodeTransactionResult({ succeeded, revision: cache.revision, results });
}

const nothing: StepResult = {
  found: false,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  count: undefined,
};

function seen(record: ReferenceRecord | undefined, nowMs: number): StepResult {
  if (record === undefined) return nothing;
  const { expireAtMs, revision, value, version } = record;
  const ttlMs = expireAtMs === 0 ? undefined : expireAtMs - nowMs;
  return {
    ...nothing,
    found: true,
    value: new TextEncoder().encode(value),
    revision,
    version,
    ttlMs,
  };
}
